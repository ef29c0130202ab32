-- SPDX-License-Identifier: Apache-2.0
--
-- Wireshark dissector for oskr's messages over UDP (engine/api/message.h). Use it by
--
--     tshark -X lua_script:deploy/wireshark/oskr.lua -r FILE
--
-- or copy it to Wireshark's folder of personal Lua plugins. Filters: oskr.type_name ==
-- "PREPARE", oskr.view, oskr.seq, oskr.sender, ... A vector of MACs has one for each replica,
-- and their number is not in the message: it is the preference "Replicas".

-- Made by deploy/wireshark/generate.py from engine/api/message.h, engine/net/ and
-- protocols/: change those, or dissector.lua, and run it again.
local PORT = 7000
local MESSAGE_VERSION = 3
local MAC_SIZE = 16
local SIGNATURE_SIZE = 64
local MERKLE_DEPTH_MAX = 8
local MERKLE_HEAD_SIZE = 72
local MESSAGE_SEGMENT = 3
local MESSAGE_SEGMENT_NACK = 4
local PACKET_DATA = 1
local PACKET_ACK_NOW = 2
local PACKET_ORDERED = 4
local PACKET_HEAD = 8
local PACKET_TAIL = 16
local PACKET_REORDERED = 32
local ENTRY_SIZE = 16
local HEADER = {
	{ name = "size", offset = 0, size = 4 },
	{ name = "cluster", offset = 4, size = 4 },
	{ name = "instance", offset = 8, size = 2 },
	{ name = "sender", offset = 10, size = 2 },
	{ name = "protocol", offset = 12, size = 1 },
	{ name = "type", offset = 13, size = 1 },
	{ name = "proof", offset = 14, size = 1 },
	{ name = "version", offset = 15, size = 1 },
	{ name = "view", offset = 16, size = 8 },
	{ name = "seq", offset = 24, size = 8 },
	{ name = "digest", offset = 32, size = 32 },
}
local SEGMENT = {
	{ name = "offset", offset = 0, size = 4 },
	{ name = "total", offset = 4, size = 4 },
	{ name = "slice", offset = 8, size = 4 },
	{ name = "from_client", offset = 12, size = 1 },
	{ name = "zero", offset = 13, size = 19 },
}
local PACKET = {
	{ name = "check", offset = 0, size = 4 },
	{ name = "number", offset = 4, size = 4 },
	{ name = "instance", offset = 8, size = 2 },
	{ name = "from", offset = 10, size = 2 },
	{ name = "protocol", offset = 12, size = 1 },
	{ name = "type", offset = 13, size = 1 },
	{ name = "flags", offset = 14, size = 1 },
	{ name = "extras_count", offset = 15, size = 1 },
	{ name = "sequence", offset = 16, size = 4 },
	{ name = "base_distance", offset = 20, size = 2 },
	{ name = "oldest_distance", offset = 22, size = 2 },
	{ name = "acked", offset = 24, size = 4 },
	{ name = "acked_count", offset = 28, size = 2 },
	{ name = "ack_delay_us", offset = 30, size = 2 },
}
local PROOFS = {
	[0] = "NONE",
	[1] = "MAC",
	[2] = "VECTOR",
	[3] = "SIGNATURE",
	[4] = "COUNTER",
	[5] = "COVERED",
	[16] = "MERKLE",
}
local TYPES = {
	[1] = "REQUEST",
	[2] = "REPLY",
	[3] = "SEGMENT",
	[4] = "SEGMENT_NACK",
	[5] = "REPLY_LOST",
	[6] = "FETCH",
	[7] = "BLOCKS",
	[8] = "HELLO",
	[9] = "WELCOME",
	[10] = "ASTRAY",
	[11] = "ORDERED",
	[12] = "TICK",
	[13] = "SESSION",
	[14] = "REPLIES",
	[15] = "NOTICE",
}
local PROTOCOLS = {
	[255] = "enrolment",
	[0] = "unreplicated",
	[1] = "unreplicated-signed",
	[2] = "pbft",
	[3] = "hotstuff",
	[4] = "hotstuff2",
	[5] = "zyzzyva",
	[6] = "vr",
	[7] = "nopaxos",
	[8] = "specpaxos",
	[9] = "fastpaxos",
	[10] = "neobft",
	[11] = "minbft-simulated",
	[12] = "raft",
	[13] = "simplex",
	[14] = "minimmit",
	[15] = "mysticeti",
	[16] = "autobahn",
}
local PROTOCOL_TYPES = {
	[255] = { [16] = "ABOUT", [17] = "PROBE", [18] = "ECHO", [19] = "PACKET", [20] = "GROUP" },
	[0] = { [16] = "BATCH" },
	[1] = { [16] = "BATCH" },
	[2] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PRE_PREPARE", [22] = "PREPARE", [23] = "COMMIT", [24] = "VIEW_CHANGE", [25] = "NEW_VIEW", [26] = "STATUS", [27] = "FETCH", [28] = "BATCH", [29] = "DECIDED", [30] = "LIFE", [31] = "HEARTBEAT", [32] = "RECALL", [33] = "ENDORSE", [34] = "ACCEPTED", [35] = "ENTERED" },
	[3] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PROPOSAL", [22] = "VOTE", [23] = "TIMEOUT", [24] = "STATUS", [25] = "CERTIFICATE", [26] = "FETCH", [27] = "BLOCK", [28] = "HEARTBEAT", [40] = "LANE_BATCH", [41] = "LANE_VOTE", [42] = "LANE_POLL", [43] = "LANE_HAVE", [44] = "LANE_FETCH", [45] = "RECEIPT" },
	[4] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PROPOSAL", [22] = "VOTE", [23] = "TIMEOUT", [24] = "STATUS", [25] = "CERTIFICATE", [26] = "FETCH", [27] = "BLOCK", [28] = "HEARTBEAT", [40] = "LANE_BATCH", [41] = "LANE_VOTE", [42] = "LANE_POLL", [43] = "LANE_HAVE", [44] = "LANE_FETCH", [45] = "RECEIPT" },
	[5] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "ORDER_REQ", [22] = "STATEMENT", [23] = "ASK", [24] = "STATED", [25] = "COMMIT", [26] = "LOCAL_COMMIT", [27] = "FILL_HOLE", [28] = "VOUCH", [29] = "WITNESS", [30] = "POM", [31] = "HATE", [32] = "VIEW_CHANGE", [33] = "NEW_VIEW", [34] = "STABLE", [35] = "CERTIFICATE", [36] = "STATUS", [37] = "FETCH", [38] = "BODY", [39] = "LIFE", [40] = "HEARTBEAT", [41] = "ENDORSE", [42] = "RELAY" },
	[6] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PREPARE", [22] = "PREPARE_OK", [23] = "COMMIT", [24] = "START_VIEW_CHANGE", [25] = "DO_VIEW_CHANGE", [26] = "START_VIEW", [27] = "FETCH", [28] = "RECOVERY", [29] = "RECOVERY_RESPONSE", [30] = "SYNC", [31] = "PROBE" },
	[7] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PREPARE", [22] = "PREPARE_OK", [23] = "COMMIT", [24] = "START_VIEW_CHANGE", [25] = "DO_VIEW_CHANGE", [26] = "START_VIEW", [27] = "FETCH", [28] = "RECOVERY", [29] = "RECOVERY_RESPONSE", [30] = "SYNC", [31] = "PROBE" },
	[8] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PREPARE", [22] = "PREPARE_OK", [23] = "COMMIT", [24] = "START_VIEW_CHANGE", [25] = "DO_VIEW_CHANGE", [26] = "START_VIEW", [27] = "FETCH", [28] = "RECOVERY", [29] = "RECOVERY_RESPONSE", [30] = "SYNC", [31] = "PROBE" },
	[9] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PREPARE", [22] = "PREPARE_OK", [23] = "COMMIT", [24] = "START_VIEW_CHANGE", [25] = "DO_VIEW_CHANGE", [26] = "START_VIEW", [27] = "FETCH", [28] = "RECOVERY", [29] = "RECOVERY_RESPONSE", [30] = "SYNC", [31] = "PROBE", [32] = "VOTE" },
	[10] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "STATUS", [22] = "WISH", [23] = "VIEW_CHANGE", [24] = "VIEW_START", [25] = "VIEW_CONFIRM", [26] = "VIEW_BEGUN", [27] = "SYNC", [28] = "STABLE", [29] = "FETCH", [30] = "PROBE", [31] = "PING", [32] = "BACKLOG", [33] = "PADDING" },
	[11] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PREPARE", [22] = "COMMIT", [23] = "VIEW_CHANGE", [24] = "NEW_VIEW", [25] = "RESUME", [26] = "REQ_VIEW_CHANGE", [27] = "CHECKPOINT", [28] = "STABLE", [29] = "STATUS", [30] = "LOG", [31] = "FETCH", [32] = "BODY", [33] = "SYNCED", [34] = "HEARTBEAT", [35] = "OFFER" },
	[12] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "APPEND_ENTRIES", [22] = "HEARTBEAT", [23] = "APPEND_REPLY", [24] = "APPEND_REJECT", [25] = "INSTALL_SNAPSHOT", [26] = "PRE_VOTE", [27] = "PRE_VOTE_REPLY", [28] = "REQUEST_VOTE", [29] = "VOTE", [30] = "NEWER_TERM", [31] = "TIMEOUT_NOW", [32] = "RECOVERY", [33] = "RECOVERY_REPLY", [34] = "PROBE", [35] = "LOG_BOUNDS", [36] = "TERM_AND_VOTE" },
	[13] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PROPOSAL", [22] = "VOTE", [23] = "NULLIFY", [24] = "STATUS", [25] = "CERTIFICATE", [26] = "FETCH", [27] = "BLOCK", [28] = "HEARTBEAT", [29] = "FINALIZATION", [30] = "FINALIZE", [40] = "LANE_BATCH", [41] = "LANE_VOTE", [42] = "LANE_POLL", [43] = "LANE_HAVE", [44] = "LANE_FETCH", [45] = "RECEIPT" },
	[14] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PROPOSAL", [22] = "VOTE", [23] = "NULLIFY", [24] = "STATUS", [25] = "CERTIFICATE", [26] = "FETCH", [27] = "BLOCK", [28] = "HEARTBEAT", [29] = "FINALIZATION", [40] = "LANE_BATCH", [41] = "LANE_VOTE", [42] = "LANE_POLL", [43] = "LANE_HAVE", [44] = "LANE_FETCH", [45] = "RECEIPT" },
	[15] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "BLOCK", [22] = "FETCH", [23] = "STATUS", [24] = "FLOOR", [25] = "SYNCED", [26] = "RECEIPT", [27] = "HAVE", [28] = "VOTE", [29] = "TIMEOUT" },
	[16] = { [16] = "READ", [17] = "REPLY_DIGEST", [18] = "MUST_SIGN", [19] = "COMPLAINT", [20] = "CHECKPOINT", [21] = "PREPARE", [22] = "VOTE", [23] = "CONFIRM", [24] = "ACK", [25] = "COMMIT", [26] = "TIMEOUT", [27] = "CUT", [28] = "NEW_VIEW", [29] = "STATUS", [30] = "FLOOR", [31] = "FETCH", [32] = "HEARTBEAT", [33] = "LANE_BATCH", [34] = "LANE_VOTE", [35] = "LANE_POLL", [36] = "LANE_HAVE", [37] = "LANE_FETCH", [38] = "RECEIPT" },
}

local oskr = Proto("oskr", "oskr replication")
oskr.prefs.port = Pref.uint("UDP port", PORT, "messages of other ports are found by their form")
oskr.prefs.replicas = Pref.uint("Replicas", 4, "how many MACs a vector has")

local HEADER_SIZE = HEADER[#HEADER].offset + HEADER[#HEADER].size

-- ---- fields ----

local kinds = { [1] = ProtoField.uint8, [2] = ProtoField.uint16, [4] = ProtoField.uint32,
	[8] = ProtoField.uint64 }
local value_names = { protocol = PROTOCOLS, proof = PROOFS }

local function field_make(prefix, field)
	local name = prefix .. field.name
	if kinds[field.size] == nil then
		return ProtoField.bytes(name, field.name)
	end
	return kinds[field.size](name, field.name, base.DEC, value_names[field.name])
end

local fields = {}
for _, field in ipairs(HEADER) do
	fields["header." .. field.name] = field_make("oskr.", field)
end
for _, field in ipairs(SEGMENT) do
	fields["segment." .. field.name] = field_make("oskr.segment.", field)
end
for _, field in ipairs(PACKET) do
	fields["packet." .. field.name] = field_make("oskr.packet.", field)
end
fields.type_name = ProtoField.string("oskr.type_name", "type's name")
fields.protocol_name = ProtoField.string("oskr.protocol_name", "protocol's name")
fields.proof_size = ProtoField.uint32("oskr.proof_size", "bytes of the proof")
fields.body = ProtoField.bytes("oskr.body", "body")
fields.body_size = ProtoField.uint32("oskr.body_size", "bytes of the body")
fields.proof_bytes = ProtoField.bytes("oskr.proof_bytes", "proof's bytes")
local malformed = ProtoExpert.new("oskr.malformed", "not a message", expert.group.MALFORMED,
	expert.severity.ERROR)
local list = {}
for _, field in pairs(fields) do
	list[#list + 1] = field
end
oskr.fields = list
oskr.experts = { malformed }

-- ---- what a header says ----

local function offset_of(name)
	for _, field in ipairs(HEADER) do
		if field.name == name then
			return field.offset, field.size
		end
	end
end

local function header_value(buffer, name)
	local offset, size = offset_of(name)
	if size == 8 then
		return buffer(offset, size):le_uint64()
	end
	return buffer(offset, size):le_uint()
end

local function type_name(protocol, kind)
	local own = PROTOCOL_TYPES[protocol]
	return TYPES[kind] or (own and own[kind]) or "type " .. kind
end

-- Bytes of a proof, as proof_size() of engine/api/message.h; nil for an unknown kind.
local function proof_size(kind)
	if PROOFS[kind] == "NONE" then
		return 0
	elseif PROOFS[kind] == "MAC" or PROOFS[kind] == "COUNTER" then
		return MAC_SIZE
	elseif PROOFS[kind] == "VECTOR" then
		return MAC_SIZE * oskr.prefs.replicas
	elseif PROOFS[kind] == "COVERED" then
		return 2 * MAC_SIZE * oskr.prefs.replicas
	elseif PROOFS[kind] == "SIGNATURE" then
		return SIGNATURE_SIZE
	end
	for first, name in pairs(PROOFS) do
		if name == "MERKLE" and kind >= first and kind <= first + MERKLE_DEPTH_MAX then
			return MERKLE_HEAD_SIZE + 32 * (kind - first)
		end
	end
	return nil
end

-- What is wrong with the bytes as a message, or nil: the order of message_parse().
local function fault_of(buffer)
	if buffer:len() < HEADER_SIZE then
		return "shorter than a header"
	elseif header_value(buffer, "size") ~= buffer:len() then
		return "its size is not that of the datagram"
	elseif header_value(buffer, "version") ~= MESSAGE_VERSION then
		return "another version"
	end
	local size = proof_size(header_value(buffer, "proof"))
	if size == nil then
		return "an unknown kind of proof"
	elseif HEADER_SIZE + size > buffer:len() then
		return "shorter than its proof"
	end
	return nil
end

-- ---- the tree ----

local function fields_add(tree, prefix, description, buffer)
	for _, field in ipairs(description) do
		tree:add_le(fields[prefix .. field.name], buffer(field.offset, field.size))
	end
end

local function parts_add(tree, buffer)
	local size = proof_size(header_value(buffer, "proof"))
	local body_size = buffer:len() - HEADER_SIZE - size
	tree:add(fields.body_size, body_size):set_generated()
	tree:add(fields.proof_size, size):set_generated()
	if body_size > 0 then
		tree:add(fields.body, buffer(HEADER_SIZE, body_size))
	end
	if size > 0 then
		tree:add(fields.proof_bytes, buffer(HEADER_SIZE + body_size, size))
	end
end

local function message_add(buffer, packet, root)
	local tree = root:add(oskr, buffer())
	packet.cols.protocol = "oskr"
	local fault = fault_of(buffer)
	if buffer:len() < HEADER_SIZE then
		tree:add_proto_expert_info(malformed, fault)
		packet.cols.info = "oskr: " .. fault
		return
	end
	local protocol = header_value(buffer, "protocol")
	local kind = header_value(buffer, "type")
	local name = type_name(protocol, kind)
	local protocol_name = PROTOCOLS[protocol] or "protocol " .. protocol
	fields_add(tree, "header.", HEADER, buffer)
	tree:add(fields.protocol_name, protocol_name):set_generated()
	tree:add(fields.type_name, name):set_generated()
	if kind == MESSAGE_SEGMENT or kind == MESSAGE_SEGMENT_NACK then
		local offset, size = offset_of("digest")
		fields_add(tree, "segment.", SEGMENT, buffer(offset, size):tvb())
	end
	local text = string.format("%s %s from %d, view %s, seq %s", protocol_name, name,
		header_value(buffer, "sender"), tostring(header_value(buffer, "view")),
		tostring(header_value(buffer, "seq")))
	tree:append_text(": " .. text)
	packet.cols.info = text
	if fault ~= nil then
		tree:add_proto_expert_info(malformed, fault)
		packet.cols.info = text .. " (" .. fault .. ")"
	else
		parts_add(tree, buffer)
	end
end

-- "PACKET" or "GROUP" for a packet of the transport (engine/net/transport/packet.h); else nil.
local function packet_kind(buffer)
	if buffer:len() < HEADER_SIZE or PROTOCOLS[header_value(buffer, "protocol")] ~= "enrolment" then
		return nil
	end
	local name = type_name(header_value(buffer, "protocol"), header_value(buffer, "type"))
	return (name == "PACKET" or name == "GROUP") and name or nil
end

local function packet_add(buffer, packet, root)
	local values, at = {}, 0
	for _, field in ipairs(PACKET) do
		values[field.name] = buffer(field.offset, field.size):le_uint()
		at = field.offset + field.size
	end
	local function has(flag)
		return math.floor(values.flags / flag) % 2 == 1
	end
	local text = "packet " .. values.number .. ", acknowledges " .. values.acked
	fields_add(root:add(oskr, buffer(0, at)):append_text(": " .. text), "packet.", PACKET, buffer)
	packet.cols.protocol = "oskr"
	packet.cols.info = text
	if not has(PACKET_DATA) or has(PACKET_HEAD) or has(PACKET_TAIL) then
		return
	end
	at = at + values.extras_count * ENTRY_SIZE
	while at + HEADER_SIZE <= buffer:len() do
		local size = math.min(math.max(buffer(at, 4):le_uint(), HEADER_SIZE), buffer:len() - at)
		message_add(buffer(at, size):tvb(), packet, root)
		at = at + size + (-size) % 8
	end
end

function oskr.dissector(buffer, packet, root)
	(packet_kind(buffer) and packet_add or message_add)(buffer, packet, root)
end

-- ---- where messages are ----

DissectorTable.get("udp.port"):add(PORT, oskr)
local port_now = PORT

function oskr.prefs_changed()
	if oskr.prefs.port ~= port_now then
		DissectorTable.get("udp.port"):remove(port_now, oskr)
		port_now = oskr.prefs.port
		DissectorTable.get("udp.port"):add(port_now, oskr)
	end
end

-- On other ports: packets, and what is a message in every respect.
oskr:register_heuristic("udp", function(buffer, packet, root)
	if packet_kind(buffer) == nil and fault_of(buffer) ~= nil then
		return false
	end
	oskr.dissector(buffer, packet, root)
	return true
end)
