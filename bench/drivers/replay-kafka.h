// The replay driver's Kafka loads. The request versions are ones that both Kafka 2.7 and Kafka 4 accept.
#include "replay-batch.h"

#define BROKERS_MAX 16
#define PARTITIONS_MAX 1000000
#define TEXT_BYTES (4 << 20)
// Enough for a partition's fields and a batch's header.
#define FETCH_READ_AHEAD 256
// From a batch's start to the end of its lastOffsetDelta.
#define BATCH_PREFIX 27

struct leader {
  int id;
  char address[300];
  int *partitions, count;
};

// One connection, and its share of a leader's partitions.
struct lane {
  struct connection *connection;
  int *partitions, count;
  struct output request;
};

static const char *topic;
static struct leader leaders[BROKERS_MAX];
static int leaders_count, partitions_count;
static struct lane lanes[THREADS_MAX];
static int lanes_count;
static uint64_t until_us = UINT64_MAX;
static atomic_ullong records_done, bytes_done, wire_bytes, requests_done;

static size_t begin_request(struct output *out, int key, int version) {
  out->length = 0;
  size_t start = begin_sized(out);
  put(out, 2, key);
  put(out, 2, version);
  put(out, 4, 0); // correlation id: responses come in order
  put_text(out, 2, "replay");
  return start;
}

static uint64_t begin_response(struct connection *from) {
  uint64_t end = begin_message(from);
  if (get(from, 4) != 0) fail("a response with a wrong correlation id");
  return end;
}

static void expect_no_error(struct connection *from, const char *what, int64_t partition) {
  int64_t code = get(from, 2);
  if (code != 0 && partition < 0) fail("%s of %s: error code %lld", what, topic, (long long)code);
  if (code != 0) fail("%s of %s-%lld: error code %lld", what, topic, (long long)partition, (long long)code);
}

// Metadata v4. With partitions=N, only the topic's first N partitions are used.
static void find_leaders() {
  topic = text_of("topic");
  int wanted = (int)number_within("partitions", PARTITIONS_MAX, 1, PARTITIONS_MAX);
  char *first = allocated(strdup(text_of("bootstrap")));
  first[strcspn(first, ",")] = '\0';
  struct connection *from = connect_to(first, INPUT_BYTES);
  struct output out = {};
  size_t start = begin_request(&out, 3, 4);
  put(&out, 4, 1);
  put_text(&out, 2, topic);
  put(&out, 1, 0); // do not create it
  end_sized(&out, start);
  send_bytes(from, out.bytes, out.length);

  uint64_t end = begin_response(from);
  skip(from, 4); // throttle time
  leaders_count = (int)get(from, 4);
  if (leaders_count > BROKERS_MAX) fail("more than %d brokers", BROKERS_MAX);
  for (struct leader *each = leaders; each < leaders + leaders_count; each++) {
    each->id = (int)get(from, 4);
    int length = (int)get(from, 2);
    if (length < 0 || length > 255) fail("a host name of %d bytes", length);
    for (int i = 0; i < length; i++) each->address[i] = (char)get_byte(from);
    sprintf(each->address + length, ":%d", (int)get(from, 4));
    skip(from, get(from, 2)); // rack
  }
  skip(from, get(from, 2)); // cluster id
  skip(from, 8);            // controller, number of topics
  expect_no_error(from, "metadata", -1);
  skip(from, get(from, 2) + 1); // name, is internal
  int64_t count = get(from, 4);
  if (count < 1 || count > PARTITIONS_MAX) fail("%s has %lld partitions", topic, (long long)count);
  for (int i = 0; i < leaders_count; i++) leaders[i].partitions = allocated(calloc((size_t)count, sizeof(int)));
  while (count-- > 0) {
    skip(from, 2); // an error here shows as a missing leader
    int partition = (int)get(from, 4), id = (int)get(from, 4);
    skip(from, 4 * get(from, 4)); // replicas
    skip(from, 4 * get(from, 4)); // in-sync replicas
    if (partition >= wanted) continue;
    struct leader *leader = leaders;
    while (leader < leaders + leaders_count && leader->id != id) leader++;
    if (leader == leaders + leaders_count) fail("%s-%d has no leader", topic, partition);
    leader->partitions[leader->count++] = partition;
    partitions_count++;
  }
  end_message(from, end);
  close(from->socket);
}

// Opens connections= to each leader, and divides its partitions among them.
static void open_lanes(size_t read_ahead) {
  find_leaders();
  int connections = (int)number_within("connections", 1, 1, THREADS_MAX / BROKERS_MAX);
  for (struct leader *leader = leaders; leader < leaders + leaders_count; leader++) {
    for (int i = 0; i < connections; i++) {
      int from = leader->count * i / connections, to = leader->count * (i + 1) / connections;
      if (from < to)
        lanes[lanes_count++] =
            (struct lane){connect_to(leader->address, read_ahead), leader->partitions + from, to - from, {}};
    }
  }
}

static void run_lanes(void *(*task)(void *)) {
  uint64_t duration = duration_us("seconds", 0);
  double cpu = cpu_seconds();
  uint64_t began = now_us();
  if (duration > 0) until_us = began + duration;
  for (int i = 0; i < lanes_count; i++) start_thread(task, &lanes[i]);
  join_threads();
  double took = seconds_since(began);
  printf(
      "{\"records\":%llu,\"bytes\":%llu,\"wireBytes\":%llu,\"requests\":%llu,\"seconds\":%.6f,\"megabytesPerSecond\":%."
      "3f,\"partitions\":%d,\"clientCpuSeconds\":%.3f}\n",
      records_done, bytes_done, wire_bytes, requests_done, took, (double)bytes_done / took / 1e6, partitions_count,
      cpu_seconds() - cpu);
}

static size_t record_size;
static int batch_records, requests_in_flight;
static unsigned long long records_wanted;

// Produce v7, with one batch for each of the lane's partitions.
static void prepare_produce(struct lane *lane, const char *text) {
  struct output *out = &lane->request;
  const char *acks = text_or("acks", "all");
  if (strcmp(acks, "all") != 0 && strcmp(acks, "1") != 0) fail("acks=%s: expected all or 1", acks);
  size_t start = begin_request(out, 0, 7);
  put(out, 2, -1); // transactional id
  put(out, 2, strcmp(acks, "all") == 0 ? -1 : 1);
  put(out, 4, 30000);
  put(out, 4, 1);
  put_text(out, 2, topic);
  put(out, 4, lane->count);
  for (int i = 0; i < lane->count; i++) {
    put(out, 4, lane->partitions[i]);
    size_t records = begin_sized(out), from = (size_t)lane->partitions[i] * (size_t)batch_records * record_size % TEXT_BYTES;
    put_batch(out, codec_named(text_or("codec", "none")), text + from, batch_records, record_size);
    end_sized(out, records);
  }
  end_sized(out, start);
}

static void read_produce_response(struct lane *lane) {
  struct connection *from = lane->connection;
  uint64_t end = begin_response(from);
  if (get(from, 4) != 1) fail("a produce response without the topic");
  skip(from, get(from, 2));
  if (get(from, 4) != lane->count) fail("a produce response without all partitions");
  for (int i = 0; i < lane->count; i++) {
    expect_no_error(from, "produce", get(from, 4));
    skip(from, 24); // base offset, append time, log start offset
  }
  skip(from, 4); // throttle time
  end_message(from, end);
}

static void *produce_lane(void *argument) {
  struct lane *lane = argument;
  unsigned long long records = (unsigned long long)lane->count * (unsigned long long)batch_records;
  // Every partition gets an equal share of records=, rounded up to whole batches.
  unsigned long long requests = 1 + (records_wanted - 1) / ((unsigned long long)partitions_count * (unsigned long long)batch_records);
  for (int waiting = 0;; waiting--) {
    for (; waiting < requests_in_flight && now_us() < until_us && requests > 0; waiting++, requests--)
      send_bytes(lane->connection, lane->request.bytes, lane->request.length);
    if (waiting == 0) return nullptr;
    read_produce_response(lane);
    records_done += records;
    bytes_done += records * record_size;
    wire_bytes += lane->request.length;
    requests_done++;
  }
}

static void replay_produce() {
  if (number_or("records", 0) == 0 && duration_us("seconds", 0) == 0) fail("records= or seconds= is missing");
  records_wanted = (unsigned long long)number_within("records", INT64_MAX, 1, INT64_MAX);
  record_size = (size_t)number_within("size", 1024, 1, 1 << 24);
  size_t batch = (size_t)number_within("batch", 1 << 16, 1, 1 << 24);
  batch_records = batch < record_size ? 1 : (int)(batch / record_size);
  requests_in_flight = (int)number_within("inflight", 5, 1, 100);
  open_lanes(INPUT_BYTES);
  char *text = make_text(TEXT_BYTES + batch + record_size);
  for (int i = 0; i < lanes_count; i++) prepare_produce(&lanes[i], text);
  run_lanes(produce_lane);
}

#define NO_SESSION (-1)
#define FINISHED (-1)

static int64_t partition_bytes_max = 1 << 20;
// By partition: the next offset to fetch, or FINISHED.
static int64_t positions[PARTITIONS_MAX];

struct fetch {
  int64_t session, epoch, wait_ms;
  // By partition. Without them, the fetch names no partition.
  int64_t *positions;
};

// Fetch v11 of the lane's partitions. Returns how many it names.
static int prepare_fetch(struct lane *lane, struct fetch fetch) {
  struct output *out = &lane->request;
  size_t start = begin_request(out, 1, 11);
  put(out, 4, -1);       // replica id
  put(out, 4, fetch.wait_ms);
  put(out, 4, 1);        // min bytes
  put(out, 4, 50 << 20); // max bytes
  put(out, 1, 0);        // read uncommitted
  put(out, 4, fetch.session);
  put(out, 4, fetch.epoch);
  int named = 0;
  bool has_topic = fetch.positions != nullptr && lane->count > 0;
  put(out, 4, has_topic);
  if (has_topic) {
    put_text(out, 2, topic);
    size_t list = begin_sized(out);
    for (int *partition = lane->partitions; partition < lane->partitions + lane->count; partition++) {
      if (fetch.positions[*partition] == FINISHED) continue;
      put(out, 4, *partition);
      put(out, 4, -1); // leader epoch
      put(out, 8, fetch.positions[*partition]);
      put(out, 8, -1); // log start offset
      put(out, 4, partition_bytes_max);
      named++;
    }
    store(out->bytes + list - 4, 4, named);
  }
  put(out, 4, 0); // forgotten topics
  put_text(out, 2, "");
  end_sized(out, start);
  return named;
}

// Reads only each batch's offsets. A batch that the size limit cut off is not counted.
static void discard_batches(struct connection *from, int64_t rest, int64_t partition, int64_t *position) {
  if (rest > 0) wire_bytes += (unsigned long long)rest;
  while (rest >= BATCH_PREFIX) {
    int64_t base = get(from, 8), length = 12 + get(from, 4);
    for (int i = 0; i < 11; i++) get_byte(from); // leader epoch, magic, checksum, attributes
    int64_t records = get(from, 4) + 1;
    rest -= BATCH_PREFIX;
    if (base != *position || length < BATCH_PREFIX)
      fail("%s-%lld: expected a batch at offset %lld", topic, (long long)partition, (long long)*position);
    if (length - BATCH_PREFIX > rest) break;
    skip(from, length - BATCH_PREFIX);
    rest -= length - BATCH_PREFIX;
    *position += records;
    records_done += (unsigned long long)records;
    bytes_done += (unsigned long long)length;
  }
  skip(from, rest);
}

struct fetched {
  int64_t session, partitions;
};

// By partition, from the last response.
static int64_t high_watermarks[PARTITIONS_MAX];

// Advances `offsets`. With `keeps_moved`, the lane's partitions become those that had records.
static struct fetched read_fetch_response(struct lane *lane, int64_t *offsets, int keeps_moved) {
  struct connection *from = lane->connection;
  uint64_t end = begin_response(from);
  get(from, 4); // throttle time
  expect_no_error(from, "fetch", -1);
  struct fetched fetched = {get(from, 4), 0};
  if (keeps_moved) lane->count = 0;
  for (int64_t topics = get(from, 4); topics > 0; topics--) {
    skip(from, get(from, 2));
    for (int64_t count = get(from, 4); count > 0; count--, fetched.partitions++) {
      int64_t partition = get(from, 4);
      if (partition < 0 || partition >= PARTITIONS_MAX) fail("a response for partition %lld", (long long)partition);
      expect_no_error(from, "fetch", partition);
      high_watermarks[partition] = get(from, 8);
      skip(from, 16);                // last stable offset, log start offset
      skip(from, 16 * get(from, 4)); // aborted transactions
      skip(from, 4);                 // preferred replica
      int64_t before = offsets[partition];
      discard_batches(from, get(from, 4), partition, &offsets[partition]);
      if (keeps_moved && offsets[partition] != before) lane->partitions[lane->count++] = (int)partition;
    }
  }
  end_message(from, end);
  requests_done++;
  return fetched;
}

static struct fetched fetch_once(struct lane *lane) {
  send_bytes(lane->connection, lane->request.bytes, lane->request.length);
  return read_fetch_response(lane, positions, 0);
}

static void *fetch_lane(void *argument) {
  struct lane *lane = argument;
  int64_t after_end = until_us == UINT64_MAX || number_or("once", 0) != 0 ? FINISHED : 0;
  for (int named; now_us() < until_us && (named = prepare_fetch(lane, (struct fetch){0, NO_SESSION, 0, positions})) > 0;) {
    if (fetch_once(lane).partitions != named) fail("a fetch response without all partitions");
    for (int *partition = lane->partitions; partition < lane->partitions + lane->count; partition++)
      if (positions[*partition] >= high_watermarks[*partition]) positions[*partition] = after_end;
  }
  return nullptr;
}

static void replay_fetch() {
  partition_bytes_max = number_within("partitionBytes", partition_bytes_max, 1, INT32_MAX);
  open_lanes(FETCH_READ_AHEAD);
  run_lanes(fetch_lane);
  if (records_done == 0) fail("%s has no records", topic);
}

// Times incremental fetches in a session of one leader's partitions, which must be empty.
static void replay_session() {
  long long count = number_within("count", 1000, 1, 100000000);
  uint64_t limit = (uint64_t)number_within("seconds", 60, 1, 86400) * 1000000;
  open_lanes(INPUT_BYTES);
  struct lane *lane = &lanes[0];
  prepare_fetch(lane, (struct fetch){0, 0, 0, positions});
  struct fetched full = fetch_once(lane);
  if (full.session == 0 || full.partitions != lane->count) fail("the broker made no session of %d partitions", lane->count);
  if (records_done > 0) fail("%s is not empty", topic);
  struct samples waits = {};
  uint64_t began = now_us();
  for (int64_t epoch = 1; epoch <= count && now_us() < began + limit; epoch++) {
    prepare_fetch(lane, (struct fetch){full.session, epoch, 0, nullptr});
    uint64_t sent = now_us();
    struct fetched next = fetch_once(lane);
    add_sample(&waits, now_us() - sent);
    if (next.session != full.session || next.partitions != 0) fail("an incremental fetch of idle partitions was not empty");
  }
  double took = seconds_since(began);
  prepare_fetch(lane, (struct fetch){full.session, NO_SESSION, 0, positions});
  fetch_once(lane);
  sort_samples(&waits);
  printf("{\"count\":%zu,\"partitions\":%d,\"seconds\":%.6f,\"p50Ms\":%.3f,\"p99Ms\":%.3f}\n", waits.count, lane->count,
         took, percentile(&waits, 0.5), percentile(&waits, 0.99));
}
