// A producer and several consumers of a whole topic. The producer writes only after all consumers have read its last
// records, so every build gets the same requests. A real client sends fewer fetches to a slower broker.
#include "replay-singles.h"

#define GROUPS_MAX 16
// Of each leader's partitions. A write after a pause of seconds costs more, and a slower build would have more of those.
#define WRITTEN_MAX 32

// A connection to one leader. A consumer's lane holds the partitions that its next fetch lists.
struct stepper {
  struct lane lane;
  struct leader *leader;
  // By partition: the next offset to fetch. nullptr for the producer.
  int64_t *positions;
  int64_t session, epoch;
};

static int uses_sessions;
static unsigned long long fetches_done;

static struct stepper *open_stepper(struct leader *leader, int poller) {
  struct stepper *stepper = allocated(calloc(1, sizeof *stepper));
  stepper->leader = leader;
  stepper->lane.connection = connect_to(leader->address, INPUT_BYTES);
  stepper->lane.partitions = allocated(calloc((size_t)partitions_count, sizeof(int)));
  struct epoll_event event = {.events = EPOLLIN, .data.ptr = stepper};
  if (epoll_ctl(poller, EPOLL_CTL_ADD, stepper->lane.connection->socket, &event) != 0) fail("epoll: %s", strerror(errno));
  return stepper;
}

// ListOffsets v1. Sets `positions` to the ends of the leader's partitions.
static void find_ends(struct stepper *producer) {
  struct output *out = &producer->lane.request;
  struct connection *from = producer->lane.connection;
  size_t start = begin_request(out, 2, 1);
  put(out, 4, -1); // replica id
  put(out, 4, 1);
  put_text(out, 2, topic);
  put(out, 4, producer->leader->count);
  for (int i = 0; i < producer->leader->count; i++) {
    put(out, 4, producer->leader->partitions[i]);
    put(out, 8, -1); // latest
  }
  end_sized(out, start);
  send_bytes(from, out->bytes, out->length);
  uint64_t end = begin_response(from);
  if (get(from, 4) != 1) fail("an offsets response without the topic");
  skip(from, get(from, 2));
  for (int64_t count = get(from, 4); count > 0; count--) {
    int64_t partition = get(from, 4);
    if (partition < 0 || partition >= partitions_count) fail("a response for partition %lld", (long long)partition);
    expect_no_error(from, "offsets", partition);
    skip(from, 8); // timestamp
    positions[partition] = get(from, 8);
  }
  end_message(from, end);
}

// Without a session it lists every partition, and starts one further each time, as librdkafka does.
static void send_fetch(struct stepper *consumer) {
  struct lane *lane = &consumer->lane;
  struct leader *leader = consumer->leader;
  if (!uses_sessions || consumer->epoch == 0) {
    lane->count = leader->count;
    for (int i = 0; i < lane->count; i++) lane->partitions[i] = leader->partitions[(i + consumer->epoch) % leader->count];
  }
  struct fetch fetch = {consumer->session, uses_sessions ? consumer->epoch : NO_SESSION, 500, consumer->positions};
  prepare_fetch(lane, fetch);
  send_bytes(lane->connection, lane->request.bytes, lane->request.length);
  consumer->epoch++;
}

static void receive_fetch(struct stepper *consumer) {
  struct fetched fetched = read_fetch_response(&consumer->lane, consumer->positions, 1);
  if (uses_sessions && fetched.session == 0) fail("the broker made no session");
  if (!uses_sessions && fetched.partitions != consumer->leader->count) fail("a fetch response without all partitions");
  consumer->session = fetched.session;
  fetches_done++;
}

// The consumer's own connection still waits for a response.
static void end_fetch_session(struct stepper *consumer) {
  struct lane lane = {connect_to(consumer->leader->address, INPUT_BYTES), nullptr, 0, {}};
  prepare_fetch(&lane, (struct fetch){consumer->session, NO_SESSION, 0, nullptr});
  send_bytes(lane.connection, lane.request.bytes, lane.request.length);
  read_fetch_response(&lane, nullptr, 0);
}

// Writes one record to each of the next `keys` partitions. Returns the number of requests.
static int send_step(struct stepper **producers, int keys, const char *text) {
  static int turn;
  int requests = 0;
  for (int i = 0; i < leaders_count; i++) producers[i]->lane.count = 0;
  for (int chosen = 0; chosen < keys; turn++) {
    struct stepper *producer = producers[turn % leaders_count];
    struct leader *leader = producer->leader;
    int written = leader->count < WRITTEN_MAX ? leader->count : WRITTEN_MAX;
    if (producer->lane.count == written) continue;
    producer->lane.partitions[producer->lane.count++] = leader->partitions[turn / leaders_count % written];
    chosen++;
  }
  for (int i = 0; i < leaders_count; i++) {
    struct lane *lane = &producers[i]->lane;
    if (lane->count == 0) continue;
    prepare_produce(lane, text);
    send_bytes(lane->connection, lane->request.bytes, lane->request.length);
    requests++;
  }
  return requests;
}

static void replay_lockstep() {
  int groups = (int)number_within("groups", 4, 1, GROUPS_MAX), poller = epoll_create1(0), consumers_count = 0;
  uint64_t duration = duration_us("seconds", 3);
  uses_sessions = (int)number_within("sessions", 1, 0, 1);
  record_size = (size_t)number_within("size", 1024, 1, 1 << 16);
  batch_records = 1;
  find_leaders();
  int keys = (int)number_within("keys", 1, 1, partitions_count < WRITTEN_MAX ? partitions_count : WRITTEN_MAX);
  char *text = make_text(TEXT_BYTES + record_size);
  struct stepper *producers[BROKERS_MAX], *consumers[BROKERS_MAX * GROUPS_MAX];
  for (int i = 0; i < leaders_count; i++) {
    producers[i] = open_stepper(&leaders[i], poller);
    if (leaders[i].count == 0) continue;
    find_ends(producers[i]);
    for (int group = 0; group < groups; group++) {
      struct stepper *consumer = consumers[consumers_count++] = open_stepper(&leaders[i], poller);
      size_t bytes = (size_t)partitions_count * sizeof *positions;
      consumer->positions = memcpy(allocated(malloc(bytes)), positions, bytes);
      send_fetch(consumer);
    }
  }

  unsigned long long records = 0;
  uint64_t began = now_us();
  do {
    int unacknowledged = send_step(producers, keys, text);
    records += (unsigned long long)keys;
    while (unacknowledged > 0 || records_done < records * (unsigned long long)groups) {
      struct epoll_event events[EVENTS_MAX];
      int ready = epoll_wait(poller, events, EVENTS_MAX, SILENCE_SECONDS * 1000);
      if (ready == 0) fail("the server was silent for %d s", SILENCE_SECONDS);
      for (int i = 0; i < ready; i++) {
        struct stepper *stepper = events[i].data.ptr;
        if (stepper->positions == nullptr) {
          read_produce_response(&stepper->lane);
          unacknowledged--;
        } else {
          receive_fetch(stepper);
          send_fetch(stepper);
        }
      }
    }
  } while (now_us() < began + duration);
  double took = seconds_since(began);
  for (int i = 0; uses_sessions && i < consumers_count; i++) end_fetch_session(consumers[i]);
  printf("{\"records\":%llu,\"seconds\":%.6f,\"fetchesPerRecord\":%.3f}\n", records, took,
         (double)fetches_done / (double)records);
}
