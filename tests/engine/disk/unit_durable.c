/* SPDX-License-Identifier: Apache-2.0 */
/* What a replica says waits for what it has given the journal: engine/disk/durable.h. */
#include "engine/disk/durable.h"

#include "tests/sim/disk_fake.h"
#include "tests/support/fake_io.h"
#include "tests/support/unit.h"

enum { ENVELOPE = 512, WAITING = 300, MESSAGE = 1000, LATENCY_NS = 1000 };

static struct disk_fake disk;
static struct fake_io io;
static struct durable durable;
static struct shard_io ours;
static uint32_t notes;

static void
note_count(void *self, const struct note *note)
{
	(void)self;
	(void)note;
	notes++;
}

static void
begin(uint32_t failing_ppm)
{
	char error[JOURNAL_ERROR_SIZE] = "";
	struct disk_fake_options how = {.seed = 1, .latency_ns = LATENCY_NS};
	struct journal_options options = {
	    .disk = &disk.disk,
	    .name = "journal",
	    .owner = {.id = 5},
	    .record_size_max = 4 * MESSAGE,
	    .blocks_count = 4,
	};
	struct journal_shape shape = {.segment_size = 128 * 1024ull, .segments_count = 4};
	disk_fake_open(&disk, &how);
	CU_ASSERT_FATAL(journal_create(&options, &shape, error));
	disk.options.failing_ppm = failing_ppm;
	struct durable_config config = {
	    .journal = journal_open(&options, error),
	    .io = {.self = &io, .refill = fake_refill, .transmit = fake_transmit},
	    .waiting_max = WAITING,
	    .message_size_max = MESSAGE,
	    .own_mask = 1,
	};
	config.io.note = note_count;
	CU_ASSERT_PTR_NOT_NULL_FATAL(config.journal);
	fake_io_open(&io, ENVELOPE);
	io.envelopes_count = UINT32_MAX;
	notes = 0;
	CU_ASSERT_EQUAL_FATAL(durable_open(&durable, &config), 0);
	ours = durable_io(&durable);
}

static void
end(void)
{
	struct journal *journal = durable.journal;
	durable_close(&durable);
	CU_ASSERT_EQUAL(io.lent, 0);
	fake_io_clear(&io);
	journal_close(journal);
	disk_fake_close(&disk);
}

static void
say(uint64_t to)
{
	struct send send;
	CU_ASSERT_EQUAL_FATAL(ours.refill(ours.self, &send, 1), 1);
	*send.header = (struct message_header){.size = sizeof(*send.header)};
	send.to = to;
	ours.transmit(ours.self, &send, 1);
}

static void
keep(void)
{
	struct message_header header = {.size = sizeof(header)};
	ours.keep(ours.self, &header, NULL, true);
}

static void
wait_for_disk(void)
{
	journal_push(durable.journal);
	disk_fake_time(&disk, disk.now_ns + 3ull * LATENCY_NS);
	journal_push(durable.journal);
}

static void
waits_for_the_disk(void)
{
	begin(0);
	say(2);
	CU_ASSERT_EQUAL(io.frames_count, 1);
	keep();
	say(2);
	say(0);
	say(1); /* to itself alone */
	CU_ASSERT_EQUAL(io.frames_count, 2);
	CU_ASSERT_EQUAL(durable_release(&durable), 0);
	CU_ASSERT(durable_waits(&durable));
	wait_for_disk();
	CU_ASSERT_EQUAL(durable_release(&durable), 2);
	CU_ASSERT_EQUAL(io.frames_count, 4);
	CU_ASSERT_EQUAL(io.frames[2].to, 2);
	CU_ASSERT(!durable_waits(&durable));
	end();
}

static void
waits_for_nothing_that_was_kept_lazily(void)
{
	struct message_header header = {.size = sizeof(header)};
	begin(0);
	ours.keep(ours.self, &header, NULL, false);
	say(2);
	CU_ASSERT_EQUAL(io.frames_count, 1);
	keep();
	ours.keep(ours.self, &header, NULL, false);
	say(2);
	CU_ASSERT_EQUAL(io.frames_count, 1);
	wait_for_disk();
	CU_ASSERT_EQUAL(durable_release(&durable), 1);
	CU_ASSERT_EQUAL(journal_durable(durable.journal), 3);
	end();
}

static void
announces_a_recovery_when_it_is_on_disk(void)
{
	begin(0);
	keep();
	ours.note(ours.self, &(struct note){.kind = NOTE_RECOVERED, .instance = 0});
	ours.note(ours.self, &(struct note){.kind = NOTE_RECOVERED, .instance = 2});
	ours.note(ours.self, &(struct note){.kind = NOTE_PLAIN});
	durable_release(&durable);
	CU_ASSERT_EQUAL(notes, 1);
	durable.held = true;
	wait_for_disk();
	durable_release(&durable);
	CU_ASSERT_EQUAL(notes, 1);
	durable.held = false;
	durable_release(&durable);
	durable_release(&durable);
	CU_ASSERT_EQUAL(notes, 3);
	end();
}

static void
silent_when_the_disk_has_failed(void)
{
	begin(1000000);
	keep();
	say(2);
	wait_for_disk();
	CU_ASSERT_EQUAL(durable_release(&durable), 0);
	say(2);
	say(2);
	CU_ASSERT_EQUAL(io.frames_count, 0);
	CU_ASSERT_EQUAL(notes, 1);
	CU_ASSERT_EQUAL(durable.counters.silent, 3);
	end();
}

/* The journal itself works, and would fill up. */
static void
keeps_nothing_after_a_failed_snapshot(void)
{
	begin(0);
	durable_fail(&durable);
	for (uint32_t i = 0; i < 100000; i++)
		keep();
	say(2);
	CU_ASSERT_EQUAL(journal_last(durable.journal), 0);
	CU_ASSERT_EQUAL(io.frames_count, 0);
	end();
}

static void
gives_no_more_than_can_wait(void)
{
	struct send sends[OUTBOX_SENDS_MAX];
	uint32_t said = 0;
	begin(0);
	keep();
	for (uint32_t got = 1; got > 0; said += got) {
		got = ours.refill(ours.self, sends, 100);
		for (uint32_t i = 0; i < got; i++) {
			*sends[i].header = (struct message_header){.size = 64};
			sends[i].to = 2;
		}
		ours.transmit(ours.self, sends, got);
	}
	CU_ASSERT_EQUAL(said, WAITING + OUTBOX_SENDS_MAX);
	wait_for_disk();
	CU_ASSERT_EQUAL(durable_release(&durable), said);
	CU_ASSERT_EQUAL(io.frames_count, said);
	CU_ASSERT_EQUAL(ours.refill(ours.self, sends, 1), 1);
	sends[0].large = 1;
	ours.transmit(ours.self, sends, 1);
	end();
}

static void
room_is_what_the_journal_takes(void)
{
	uint8_t rest[MESSAGE];
	struct message_header header = {.size = MESSAGE};
	begin(0);
	memset(rest, 1, sizeof(rest));
	uint32_t room = durable_room(&durable);
	uint32_t kept = 0;
	for (; durable_room(&durable) > 0; kept++)
		ours.keep(ours.self, &header, rest, true);
	CU_ASSERT(room > 10 && kept >= room);
	wait_for_disk();
	CU_ASSERT(durable_room(&durable) >= room / 2);
	end();
}

/* outbox_keep() checks the room before each record, wherever the ring wraps. */
static void
a_record_takes_one_of_a_feeds_room(void)
{
	enum { KEEPS = 2 };
	static const uint8_t rest[MESSAGE];
	const struct message_header header = {.size = MESSAGE};
	struct feed feed;
	CU_ASSERT_EQUAL_FATAL(feed_open(&feed, feed_size(MESSAGE, KEEPS, MESSAGE / 2), MESSAGE), 0);
	feed.writer.pause = 2;
	for (uint64_t position = 0; position < feed.size; position += 8) {
		feed.writer.head = position;
		feed.writer.tail = position;
		CU_ASSERT_FATAL(feed_room(&feed) >= KEEPS);
		for (uint32_t room = feed_room(&feed); room > 0; room--) {
			CU_ASSERT_FATAL(feed_room(&feed) >= room);
			feed_append(&feed, &header, rest, true);
		}
	}
	feed_close(&feed);
}

/* Returns how many of its records the pillar is told are durable. */
static uint64_t
feed_told(struct feed *feed)
{
	feed_report(feed, &durable);
	feed_look(feed);
	return feed->writer.durable;
}

/* One drain for each record. The last is a barrier, which by itself would wait for none of them. */
static void
drains_beyond_a_feeds_marks_join_the_last(void)
{
	enum { EARLY = FEED_MARKS_MAX + 6, LATE = 30 };
	const struct message_header header = {.size = sizeof(header)};
	struct feed feed;
	begin(0);
	CU_ASSERT_EQUAL_FATAL(feed_open(&feed, feed_size(MESSAGE, 2, 0), MESSAGE), 0);
	feed_resume(&feed);
	for (uint32_t round = 0; round < 3; round++) {
		uint64_t before = feed_told(&feed);
		for (uint32_t i = 1; i <= EARLY + LATE; i++) {
			if (i < EARLY + LATE)
				feed_append(&feed, &header, NULL, false);
			else
				feed_append_barrier(&feed);
			feed_flush(&feed);
			CU_ASSERT_EQUAL(feed_drain(&feed, &durable, true), 1);
			if (i == EARLY)
				journal_push(durable.journal);
			CU_ASSERT_EQUAL(feed_told(&feed), before);
		}
		CU_ASSERT_EQUAL(feed.reader.marks_count, FEED_MARKS_MAX);
		disk_fake_time(&disk, disk.now_ns + 3ull * LATENCY_NS);
		journal_push(durable.journal);
		CU_ASSERT(journal_durable(durable.journal) < journal_last(durable.journal));
		CU_ASSERT_EQUAL(feed_told(&feed), before + FEED_MARKS_MAX - 1);
		wait_for_disk();
		CU_ASSERT_EQUAL(feed_told(&feed), before + EARLY + LATE);
	}
	feed_close(&feed);
	end();
}

static const struct unit_story stories[] = {
    {"waits for the disk", waits_for_the_disk},
    {"waits for nothing that was kept lazily", waits_for_nothing_that_was_kept_lazily},
    {"announces a recovery when it is on disk", announces_a_recovery_when_it_is_on_disk},
    {"silent when the disk has failed", silent_when_the_disk_has_failed},
    {"keeps nothing after a failed snapshot", keeps_nothing_after_a_failed_snapshot},
    {"gives no more than can wait", gives_no_more_than_can_wait},
    {"room is what the journal takes", room_is_what_the_journal_takes},
    {"a record takes one of a feed's room", a_record_takes_one_of_a_feeds_room},
    {"drains beyond a feed's marks join the last", drains_beyond_a_feeds_marks_join_the_last},
};

UNIT_MAIN("durable", stories)
