/* SPDX-License-Identifier: Apache-2.0 */
/*
 * --listen: Redis clients' way to the store. A client node whose operations come from TCP
 * connections: its lcore takes their commands, asks the replicas, and sends the answers, each
 * burst of them at once. What a connection may cost is bounded: buffers come from two regions
 * of fixed size, and listen_flow.c has the policy for when they fill.
 *
 *     socket -> [resp_read -> dialog_take]* -> turn -> caller_ask ... answered -> turn_play ->
 * socket
 *
 * A connection has one operation outstanding, so its commands take effect in order, and what
 * arrives meanwhile waits in the kernel's buffer and becomes the next operation.
 *
 * Opened on the main lcore, before DPDK's start; then the client node's lcore owns it. Others
 * read single words of its counters.
 */
#ifndef OSKR_LCORE_LISTEN_H
#define OSKR_LCORE_LISTEN_H

#include <stdint.h>
#include <stdio.h>
#include <sys/queue.h>

#include "config/memory.h"
#include "config/options.h"
#include "engine/node/caller.h"
#include "engine/node/client.h"
#include "engine/store/resp/dialog.h"
#include "engine/store/resp/slowlog.h"
#include "engine/store/resp/spool.h"
#include "lcore/host/listen_address.h"
#include "lcore/runtime/notes.h"
#include "lcore/runtime/readiness.h"
#include "lcore/store/listen/certificates.h"
#include "lcore/store/listen/listen_mail.h"
#include "lcore/store/listen/listen_reclaim.h"
#include "lcore/store/listen/listen_shared.h"
#include "lcore/store/listen/throttle.h"

enum {
	LISTEN_ERROR_SIZE = 256,
	LISTEN_BUFFERS_SIZE = 128 << 20,  /* bytes of all connections' buffers together */
	LISTEN_MAPPINGS_SIZE = 512 << 20, /* of those above BYTES_BLOCK_SIZE_MAX, besides */
	LISTEN_SPOOLS_SIZE = 256 << 20,	  /* bytes of unread answers and of commands behind them */
	LISTEN_GRANTS_MAX = 12,		  /* large commands in progress while buffers are scarce */
	LISTEN_READ_SIZE = 64 << 10,	  /* bytes that are read at once */
	/*
	 * Bytes of operations outstanding: the largest one, and small ones beside it. Several of
	 * that size would take longer on a busy machine than a view waits for progress.
	 */
	LISTEN_FLIGHT_SIZE = 5 << 18,
	/* Bytes of replies outstanding: far less than replicas cache for retransmission. */
	LISTEN_ROOMS_SIZE = 4 << 20,
	/* A large answer, and its text: that may be twice as long, and has a script's texts in it.
	 */
	LISTEN_LARGE_SIZE = 3 * COMMANDS_ANSWER_SIZE_MAX + (2 << 20),
	/* Of an operation in its block. Before it, an abandoned one has its waiter's id, or 0. */
	LISTEN_OP_OFFSET = sizeof(uint64_t),
	LISTEN_TRAILERS_SIZE = sizeof(struct commands_part) + sizeof(struct commands_guard),
	LISTEN_PIECE_OP_SIZE = COMMANDS_PIECE_SIZE + 64, /* a list of one COMMAND_UPLOAD */
	LISTEN_ADDRESSES_MAX = 8,
	LISTEN_SETTINGS_MAX = 16,
	LISTEN_KEEPALIVE_S = 300,
	LISTEN_HANDSHAKES_MAX = 512, /* begun and unfinished; one more ends the oldest */
};

enum listen_state {
	LISTEN_FREE,
	LISTEN_HANDSHAKES,
	LISTEN_HEARS,	   /* the next commands are read */
	LISTEN_WAITS,	   /* its operation waits for a slot */
	LISTEN_ASKED,	   /* its operation is outstanding */
	LISTEN_PAUSED,	   /* the rest of its operation waits until the client reads answers */
	LISTEN_PARKED,	   /* the rest of a large command waits for a grant */
	LISTEN_PROBES,	   /* its INFO waits for the replicas' figures */
	LISTEN_BLOCKED,	   /* its operation waits for a turn */
	LISTEN_SUBSCRIBES, /* its script waits until the store has its subscriptions */
};

/* A connection. */
struct listen_peer {
	int socket; /* -1: it has gone, and its operation is still outstanding */
	uint32_t generation;
	enum listen_state state;
	bool readable;	      /* the kernel may have bytes for us */
	bool hung_up;	      /* it sends no more: what the kernel has is the last of it */
	bool ready;	      /* it is in the list of those who may go on */
	bool buffered;	      /* OpenSSL may have bytes for us */
	bool answered;	      /* it has had an answer */
	bool tls_ended;	      /* nothing more is decrypted */
	bool stranger;	      /* it has never given the password, and is in `strangers` */
	uint64_t stranger_ns; /* since when it could have */
	bool asked_sentinel;  /* it has sent SENTINEL */
	bool hears_sentinel;  /* it has subscribed to +switch-master */
	uint32_t handshake_steps;
	struct tls *tls; /* NULL: plain text, or the client has sent nothing yet */
	struct dialog dialog;
	struct bytes input;	   /* what is no whole command yet, or must wait */
	uint32_t input_from;	   /* its first byte that is not done with */
	struct spool output;	   /* what the client has not taken yet */
	struct spool backlog;	   /* bytes that were read ahead; they follow `input` */
	uint64_t consumed_size;	   /* bytes of commands taken since `output` was last empty */
	uint64_t sent_ns;	   /* when `output` began or last shrank */
	uint64_t granted_ns;	   /* 0: it has no grant */
	uint64_t probe;		   /* number of the probe that it waits for */
	uint32_t room_size;	   /* bytes that its next reply may have; follows its recent ones */
	uint8_t *block;		   /* the operation outstanding, and behind it its script */
	uint8_t *op;		   /* in it, from LISTEN_OP_OFFSET on */
	uint32_t op_size;	   /* bytes */
	uint32_t commands_left;	   /* of it, without an answer */
	bool op_reads;		   /* it changes nothing */
	struct turn_script script; /* the rest of it */
	const uint8_t *undecided;  /* the block of its abandoned write; NULL: it has none */
	struct listen_wait wait;
	struct listen_held held;
	uint64_t receipt;      /* the id of a wait whose popped element is still in `output` */
	bool receipt_waited;   /* that pop had to block, or was slow */
	uint64_t sent_size;    /* bytes that the socket has taken */
	uint64_t round;	       /* of collecting, that LISTEN_SUBSCRIBES waits for */
	struct bytes gathered; /* messages that are about to be sent */
	bool gathers;	       /* it is in mail.gathered */
	bool large_wanted;     /* it is in large.queue, and LISTEN_PAUSED */
	uint64_t opened_ns;
	uint64_t active_ns; /* when bytes last came or went */
	uint64_t asked_ns;
	struct sockaddr_storage address;
	TAILQ_ENTRY(listen_peer) turn_link;	 /* in `free`, `ready` or its state's list */
	TAILQ_ENTRY(listen_peer) activity_link;	 /* in `active` */
	TAILQ_ENTRY(listen_peer) handshake_link; /* in `tls.handshakes` */
	TAILQ_ENTRY(listen_peer) large_link;
	TAILQ_ENTRY(listen_peer) stranger_link;
};
TAILQ_HEAD(listen_peers, listen_peer);

struct listen_counters {
	uint64_t opened;
	uint64_t refused;      /* one too many */
	uint64_t evicted;      /* held buffers that others needed */
	uint64_t timeouts;     /* idle for too long */
	uint64_t commands;     /* of the store, answered */
	uint64_t not_executed; /* commands that got NOQUORUM */
	uint64_t uncertain;    /* commands that got UNCERTAIN */
	uint64_t handshakes_failed;
	uint32_t open;
};

/* For INFO. CONFIG RESETSTAT zeroes them, and leaves the counters to monitoring. */
struct listen_stats {
	struct listen_counters base; /* the counters at that time */
	uint64_t expired_base;
	uint64_t hits;
	uint64_t misses;
	uint64_t input_size;
	uint64_t output_size;
	uint64_t used_size_max; /* of the store, in any probe */
	uint64_t rate;		/* commands per second before `rate_ns` */
	uint64_t rate_ns;
	uint64_t rate_commands;
	struct dialog_calls calls;
	uint64_t times_ns[COMMANDS_COUNT]; /* the commands of an operation share its latency */
};

/* The front end's own request, for how full the store is. One is outstanding at most. */
struct listen_probe {
	uint32_t size;	      /* of the list that waits for a slot; 0: none is made */
	bool grows;	      /* a struct kv_grow is under way instead */
	bool raises;	      /* as the first step: writes wait, lest they find the store full */
	uint32_t growing_mib; /* the limit that was last asked for */
	uint32_t grown_mib;   /* the limit that the store and its index are known to have reached */
	uint64_t wanted;      /* this and the next two count probes */
	uint64_t asked;
	uint64_t answered;
	uint64_t renewing; /* the probe that makes stale users current */
	uint64_t current;  /* the last one whose answer was not lost */
	uint64_t asked_ns;
	uint64_t login_ns;   /* of the last provisional login */
	uint64_t confirm_ns; /* when a probe confirms it, if no command has; 0: never */
	uint64_t usage_ns;   /* when `usage` came; 0: it never has */
	struct command_usage usage;
};

/* Lower tokens are indexes of connections. */
#define LISTEN_ABANDONED_TOKEN (1ull << 63)
#define LISTEN_SYSTEM_TOKEN    (UINT64_MAX - 8)
#define LISTEN_RECLAIM_TOKEN   (UINT64_MAX - 7)
#define LISTEN_MAIL_TOKEN      (UINT64_MAX - 1)
#define LISTEN_PROBE_TOKEN     UINT64_MAX

struct listen_quorum {
	uint64_t timeout_ns;
	uint64_t grace_ns;  /* no outage begins before this time */
	uint64_t busy_ns;   /* set by the owner: when a replica was last in a long execution */
	uint64_t warned_ns; /* when the log last said that no reply comes; 0: they do come */
	uint32_t abandoned_count; /* operations outstanding whose commands got an error */
	uint32_t size;		  /* replicas that must vote */
	bool follows;		  /* timeout_ns follows the measured round trip */
	bool refuses;		  /* false: commands wait through an outage */
	bool begun;		  /* the replicas have admitted this client node */
	bool down;		  /* in an outage */
};

/* Of a member's front end, which outlasts its client nodes (docs/internals/epochs.md). */
struct listen_epochs {
	bool enabled;  /* set after listen_open() */
	bool carries;  /* it has served, so its operations and timestamps go to the next node */
	bool waits;    /* with them, until the replicas have admitted that node */
	bool answered; /* `reply` has come; the owner clears this */
	struct epoch_reply reply;
};

struct listen_tls {
	struct certificates *certificates; /* NULL: plain text */
	uint8_t *output;		   /* TLS_OUTPUT_SIZE */
	struct listen_peers handshakes;	   /* all in that state, oldest first */
	struct listen_peers due;	   /* those of them that have input */
	uint32_t begun_count;		   /* those of them that have a `tls` */
	uint64_t timeout_ns;
	uint64_t next_ns;   /* when the next step may be made */
	uint64_t logged_ns; /* when a failure was last logged */
};

/* The one list or answer that is moving in parts, and the connections that wait for their turn. */
struct listen_large {
	uint8_t *memory;	   /* LISTEN_LARGE_SIZE */
	struct listen_peer *owner; /* NULL: none */
	struct listen_peers queue;
	struct commands_part part; /* to ask for next */
	uint32_t count;		   /* of commands that it answers */
	uint32_t tries;
	uint64_t retry_ns; /* when to look again whether the spools have room */
	uint64_t paced_ns; /* from then on the next answer is fetched without room */
	bool in_order;	   /* until then no upload passes the queue either */
	bool used;	   /* the memory is resident */
};

struct cluster;

struct listen {
	struct listen_address address; /* the first one */
	uint32_t peers_max;
	uint64_t idle_timeout_ns;	   /* 0: never */
	int socket;			   /* of that address; -1: there is none */
	int sockets[LISTEN_ADDRESSES_MAX]; /* of all addresses */
	uint32_t sockets_count;
	int epoll;
	struct readiness readiness; /* of `epoll` */
	int spare_file;		    /* given up to refuse a connection when files run out */
	bool files_counted;
	uint32_t rooms_size;  /* bytes that outstanding operations may be answered with */
	uint32_t flight_size; /* bytes of operations outstanding */
	struct listen_peer *peers;
	uint32_t peers_used; /* the others have never been touched, and are on no list */
	struct listen_peers free;
	struct listen_peers ready;   /* may go on: they have commands, or may have */
	struct listen_peers waiting; /* for a slot */
	uint32_t waiting_count;
	struct listen_peers active;    /* all, the one first that was silent for longest */
	struct listen_peers strangers; /* oldest first */
	struct listen_peers parked;
	struct listen_peers probing;
	struct listen_peers verifying; /* likewise, with DIALOG_NEEDS_QUORUM */
	struct listen_peers blocked;
	struct listen_peers subscribing;
	struct listen_peers closed;
	struct listen_mail mail;
	struct listen_clients clients;
	struct listen_large large;
	struct listen_peer *grants[LISTEN_GRANTS_MAX];
	uint64_t starved_ns; /* when a connection found the spools full; 0: none has */
	struct listen_probe probe;
	struct listen_reclaim reclaim;
	uint64_t progress_ns; /* when a reply last came, or none was awaited */
	struct listen_quorum quorum;
	struct listen_epochs epochs;
	char addresses[LISTEN_ADDRESSES_MAX *
		       LISTEN_ADDRESS_TEXT_SIZE]; /* of the sockets, as text */
	uint8_t commands_version;		  /* that it sends */
	bool disks_full; /* set by the owner while too few replicas have disk space */
	struct listen_tls tls;
	struct blocks spools;
	struct blocks blocks;
	struct dialog_server server;
	struct dialog_setting settings[LISTEN_SETTINGS_MAX];
	const struct listen_peer *served; /* whose turn is being made */
	struct turn turn;		  /* the one that is being made */
	struct resp_text text;		  /* what is being told */
	uint8_t *input;
	uint64_t next_id;
	uint64_t now_ns;
	uint64_t next_look_ns; /* for connections that are idle for too long */
	struct caller caller;
	struct client *client;	 /* the node's: its counters, latency and shard */
	struct cluster *cluster; /* for INFO, and to know when to wake up */
	struct loop *loop;	 /* the node's */
	struct notes *notes;	 /* the node's log */
	struct throttle throttle;
	struct slowlog slowlog;
	bool (*outpaced)(const struct listen *l); /* does a replica ask for throttling? */
	void (*negotiate)(struct listen *l);	  /* sets commands_version; NULL: the owner does */
	uint32_t (*grown_mib)(const struct listen *l); /* a limit that all replicas ask for, or 0 */
	replica_set (*voters)(const struct listen *l); /* replicas that are heard and would vote */
	replica_set (*heard)(const struct listen *l);  /* those that are heard at all */
	replica_set (*unsteady)(const struct listen *l); /* see ELECTION_STEADY_MS */
	bool (*durable)(const struct listen *l);	 /* do they answer from their disks? */
	struct listen_counters counters;
	struct listen_shared_memory *shared;
	struct listen_directory directory;
	struct listen_sentinel sentinel;
	struct listen_discovery discovery;
	struct listen_stats stats;
};

/*
 * Takes the address and the memory, and reads the password. False with one line in `error`
 * (LISTEN_ERROR_SIZE); listen_close() undoes what was done. The front ends of one process share
 * the address, and are opened in the order of their `index`.
 */
bool listen_open(struct listen *l, const struct options *options, uint32_t index, char *error);
void listen_close(struct listen *l);

/* All that it takes, its client node's shard included. */
struct memory_term listen_memory_term(
    const struct options *options, const struct shard_config *shard);

/* What this descriptor brings is another task's of the lcore, which it wakes. */
bool listen_wakes(struct listen *l, int file);

/* Bytes of a connection's operation. Since COMMANDS_V4 its trailers always have room. */
static inline uint32_t
listen_op_size_max(const struct listen *l)
{
	return LIMIT_OPERATION_SIZE -
	       (l->commands_version >= COMMANDS_V4 ? LISTEN_TRAILERS_SIZE : 0);
}

/*
 * Gives it a client node, whose `client` is zeroed and is kept up to date from here on; instead of
 * the former one, if it had any, whose `client` keeps the former shard. Returns 0 or -ENOMEM.
 */
int listen_begin(struct listen *l, const struct shard_config *shard, struct client *client);

/* Undoes that; with epochs, its operations wait for the next node. No loop runs any more. */
void listen_end(struct listen *l);

/* Asks for a system operation, whose reply goes to l->epochs. False: not now. */
bool listen_ask_system(struct listen *l, const struct epoch_op *op);

/*
 * One burst of the node. Commands are taken while its client is in CLIENT_MEASURE; afterwards
 * client_quiet() tells when all are answered. Returns the steps made, 0 when idle. The owner's
 * lcore, as what follows.
 */
uint32_t listen_run(struct listen *l, uint64_t now_ns, const struct datagram *list, uint32_t count);

/* The earliest time at which listen_run() has something to do unasked. */
uint64_t listen_deadline(const struct listen *l);

/* ---- listen_peer.c: one connection ------------------------------------------------------------
 */

void listen_peer_open(struct listen *l, int socket, const struct sockaddr_storage *address);
void listen_peer_close(struct listen *l, struct listen_peer *p);

/* Has it served in the next burst, if its state allows. */
void listen_peer_ready(struct listen *l, struct listen_peer *p);

/* Ends LISTEN_PARKED or LISTEN_PROBES. */
void listen_peer_resume(struct listen *l, struct listen_peer *p);

/* What epoll says of it. */
void listen_peer_event(struct listen *l, struct listen_peer *p, uint32_t events);

/* Takes what it has sent and asks for it, as far as that goes. */
void listen_peer_serve(struct listen *l, struct listen_peer *p);

/* Asks for the operation that waits. False: there is no slot now. */
bool listen_peer_ask(struct listen *l, struct listen_peer *p);

/*
 * Answers the rest of its operation with `error`. In LISTEN_ASKED, the operation's block passes to
 * whoever calls this.
 */
void listen_peer_fail(struct listen *l, struct listen_peer *p, const char *error);

/* Likewise, with any answers that complete its script. */
void listen_peer_finish(struct listen *l, struct listen_peer *p, struct turn_answers *answers);

/* Ends LISTEN_BLOCKED or LISTEN_PAUSED: its operation is sent again. */
void listen_peer_requeue(struct listen *l, struct listen_peer *p);

/* Frees a closed connection that is in no list, and of which nothing is outstanding. */
void listen_peer_forget(struct listen *l, struct listen_peer *p);

/* Of the caller: `owner` is a struct listen. */
void listen_peer_answered(void *owner, const struct caller_answer *answer);

/* ---- listen_flow.c: sockets, buffers and back-pressure ----------------------------------------
 */

/* Sends the bytes or spools them; sends what is spooled. Both may close the connection. */
void listen_flow_send(struct listen *l, struct listen_peer *p, const uint8_t *bytes, uint32_t size);
void listen_flow_flush(struct listen *l, struct listen_peer *p);

/* Restarts its idle time. */
void listen_flow_activity(struct listen *l, struct listen_peer *p);

/* Closes it, and logs why. */
void listen_flow_disconnect(struct listen *l, struct listen_peer *p, const char *reason);

/* Reads at most `size` bytes of commands; 0: there are none now. */
uint32_t listen_flow_receive(
    struct listen *l, struct listen_peer *p, uint8_t *bytes, uint32_t size);

/* Sending and receiving below TLS. */
void listen_flow_socket_send(
    struct listen *l, struct listen_peer *p, const uint8_t *bytes, uint32_t size);
uint32_t listen_flow_socket_receive(
    struct listen *l, struct listen_peer *p, uint8_t *bytes, uint32_t size);

static inline bool
listen_flow_readable(const struct listen_peer *p)
{
	return p->readable || p->buffered;
}

/* Whether more of its commands may be executed, given the answers that it has not read. */
bool listen_flow_may_execute(const struct listen *l, const struct listen_peer *p);

/* Moves bytes from the socket to the backlog. False: none were moved. */
bool listen_flow_read_ahead(struct listen *l, struct listen_peer *p);

/* A TLS client may leave by close_notify alone. Reads a little ahead, which then sets hung_up. */
void listen_flow_seek_end(struct listen *l, struct listen_peer *p);

/* Whether it may read more of an incomplete command. If not, it is parked. */
bool listen_flow_admit(struct listen *l, struct listen_peer *p);

/* Gives its grant back, if it has one. */
void listen_flow_release(struct listen *l, struct listen_peer *p);

/* Frees some of l->blocks by closing a connection other than `but`. False: none holds any. */
bool listen_flow_evict(struct listen *l, const struct listen_peer *but);

/* Likewise for a mapping. */
bool listen_flow_evict_large(struct listen *l, const struct listen_peer *but);

/* Whether the spools can take a large answer. If not, disconnects a client that is stuck. */
bool listen_flow_make_room(struct listen *l);

/* Once a burst: wakes the connections that wait for memory. */
void listen_flow_run(struct listen *l);

/* ---- listen_probe.c: how full the store is, and whether it answers ----------------------------
 */

/* Holds the connection until l->probe has fresh figures, or as its enum dialog_need allows. */
void listen_probe_await(struct listen *l, struct listen_peer *p);
void listen_probe_answered(struct listen *l, const struct caller_answer *answer);

uint64_t listen_probe_deadline(const struct listen *l);

/* Whether requests have been waiting for a second without any reply. */
bool listen_probe_stalled(const struct listen *l);

/* Once a burst. Returns the steps made. */
uint32_t listen_probe_run(struct listen *l);

/* In its place while the front end stops: sends the last heartbeat. */
uint32_t listen_probe_drain(struct listen *l);

/* ---- listen_large.c: answers that exceed a reply ---- */

bool listen_large_open(struct listen *l);
void listen_large_close(struct listen *l);

/* Has the connection wait for its turn. */
void listen_large_await(struct listen *l, struct listen_peer *p);

/* Sets the flags of its operation. Returns how many bytes it has put behind that. */
uint32_t listen_large_stamp(const struct listen *l, struct listen_peer *p);

enum listen_large_step {
	LISTEN_LARGE_NONE,     /* an ordinary reply */
	LISTEN_LARGE_QUEUED,   /* the operation waits for its turn */
	LISTEN_LARGE_AGAIN,    /* it must be sent again */
	LISTEN_LARGE_ANSWERED, /* the answers are complete, or an error */
};

/* Takes a reply, which has been read into `answers` as an ordinary one. */
enum listen_large_step listen_large_answered(struct listen *l, struct listen_peer *p,
    const struct caller_answer *answer, struct turn_answers *answers);

/* `error` for all commands, except for a write that is known to have been executed. */
struct turn_answers listen_large_failed(
    const struct listen *l, const struct listen_peer *p, const char *error);

/* Gives up its turn or its place in the queue, if it has either. */
void listen_large_end(struct listen *l, struct listen_peer *p);

/* Once a burst. Returns the steps made. */
uint32_t listen_large_run(struct listen *l);
uint64_t listen_large_deadline(const struct listen *l);

/* ---- listen_quorum.c: errors while the replicas do not answer ---- */

void listen_quorum_open(struct listen *l, const struct options *options);

/* Once a burst each: before l->now_ns is advanced, and after the replies are taken. */
void listen_quorum_clock(struct listen *l, uint64_t now_ns);
void listen_quorum_run(struct listen *l);
uint64_t listen_quorum_deadline(const struct listen *l);

static inline bool
listen_quorum_refuses(const struct listen *l)
{
	return l->quorum.down && l->quorum.refuses;
}

/* Answers a waiting operation with an error, if it must not be sent. False: it may be. */
bool listen_quorum_refuse(struct listen *l, struct listen_peer *p);

/* An abandoned operation has been answered. */
void listen_quorum_answered(struct listen *l, uint64_t token);

/* ---- listen_stranger.c: connections that have not given the password ---- */

/* For a connection that can send commands from now on, and one that authenticates or is closed. */
void listen_stranger_begin(struct listen *l, struct listen_peer *p);
void listen_stranger_end(struct listen *l, struct listen_peer *p);

/* Closes the oldest one other than `but`, which may be NULL. False: there is none. */
bool listen_stranger_evict(struct listen *l, const struct listen_peer *but);

/* Once a burst in which commands are served: closes those whose time is up. */
void listen_stranger_run(struct listen *l);
uint64_t listen_stranger_deadline(const struct listen *l);

/* ---- listen_tls.c: handshakes and records ---- */

/* Does nothing without --tls-cert. False with one line in `error`. */
bool listen_tls_open(struct listen *l, const struct options *options, char *error);
void listen_tls_close(struct listen *l);

/* For a connection that was just accepted, and one whose socket is about to be closed. */
void listen_tls_begin(struct listen *l, struct listen_peer *p);
void listen_tls_end(struct listen *l, struct listen_peer *p);

/* Queues the next step of its handshake, if it has input. */
void listen_tls_ready(struct listen *l, struct listen_peer *p);

/* Makes room for a connection by closing a slow handshake. False: there is none. */
bool listen_tls_evict(struct listen *l);

/* Sending may close the connection; receiving does not. */
void listen_tls_send(struct listen *l, struct listen_peer *p, const uint8_t *bytes, uint32_t size);
uint32_t listen_tls_receive(struct listen *l, struct listen_peer *p, uint8_t *bytes, uint32_t size);

/* Once a burst. Returns the steps made. */
uint32_t listen_tls_run(struct listen *l);
uint64_t listen_tls_deadline(const struct listen *l);

/* ---- listen_admin.c: CLIENT LIST, CLIENT KILL and CONFIG GET ---- */

void listen_admin_open(struct listen *l, const struct options *options);

bool listen_admin_matches(const struct listen_peer *p, const struct dialog_victims *victims);

/* Its line in CLIENT LIST. */
void listen_admin_describe(
    const struct listen *l, const struct listen_peer *p, struct resp_text *t);

/* Makes CONFIG GET tell the present l->peers_max and l->probe.usage. */
void listen_admin_update(struct listen *l);

#endif
