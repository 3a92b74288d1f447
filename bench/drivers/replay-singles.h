// Many producers that each send one record and wait for its acknowledgement. One thread serves them all.
#include "replay-kafka.h"
#include <sys/epoll.h>
#include <sys/resource.h>

#define PRODUCERS_MAX 10000
#define EVENTS_MAX 256

struct producer {
  struct lane lane;
  uint64_t sent_us;
};

static void send_single(struct producer *producer) {
  producer->sent_us = now_us();
  send_bytes(producer->lane.connection, producer->lane.request.bytes, producer->lane.request.length);
}

// Each has a connection and a partition of its own choice. Its first record is written before this returns.
static void open_producers(struct producer *all, int count, int poller) {
  char *text = make_text(TEXT_BYTES + record_size);
  for (int made = 0, turn = 0; made < count; turn++) {
    struct leader *leader = &leaders[turn % leaders_count];
    if (leader->count == 0) continue;
    struct producer *producer = &all[made++];
    producer->lane = (struct lane){
        connect_to(leader->address, INPUT_BYTES), leader->partitions + turn / leaders_count % leader->count, 1, {}};
    prepare_produce(&producer->lane, text);
    struct epoll_event event = {.events = EPOLLIN, .data.ptr = producer};
    if (epoll_ctl(poller, EPOLL_CTL_ADD, producer->lane.connection->socket, &event) != 0) fail("epoll: %s", strerror(errno));
    send_single(producer);
  }
  for (int i = 0; i < count; i++) read_produce_response(&all[i].lane);
}

static void replay_singles() {
  int count = (int)number_within("producers", 32, 1, PRODUCERS_MAX), poller = epoll_create1(0);
  uint64_t duration = duration_us("seconds", 3);
  record_size = (size_t)number_within("size", 200, 1, 1 << 20);
  batch_records = 1;
  struct rlimit files;
  getrlimit(RLIMIT_NOFILE, &files);
  files.rlim_cur = files.rlim_max;
  setrlimit(RLIMIT_NOFILE, &files);
  find_leaders();
  struct producer *all = allocated(calloc((size_t)count, sizeof *all));
  open_producers(all, count, poller);

  struct samples waits = {};
  uint64_t began = now_us();
  for (int i = 0; i < count; i++) send_single(&all[i]);
  for (int waiting = count; waiting > 0;) {
    struct epoll_event events[EVENTS_MAX];
    int ready = epoll_wait(poller, events, EVENTS_MAX, SILENCE_SECONDS * 1000);
    if (ready == 0) fail("the server was silent for %d s", SILENCE_SECONDS);
    for (int i = 0; i < ready; i++) {
      struct producer *producer = events[i].data.ptr;
      read_produce_response(&producer->lane);
      uint64_t now = now_us();
      add_sample(&waits, now - producer->sent_us);
      if (now < began + duration) send_single(producer);
      else waiting--;
    }
  }
  double took = seconds_since(began);
  sort_samples(&waits);
  printf("{\"records\":%zu,\"seconds\":%.6f,\"recordsPerSecond\":%.1f,\"p50Ms\":%.3f,\"p99Ms\":%.3f}\n",
         waits.count + (size_t)count, took, (double)waits.count / took, percentile(&waits, 0.5),
         percentile(&waits, 0.99));
}
