// Commits transactions of records= records for seconds=, from producers= threads with a transactional id each. Every
// transaction writes to all partitions. A producer's first transaction, which opens its connections, is not counted.
// With rate=, each producer schedules that many a second, and the times count from the schedule.
#include "kafka.h"
#include <pthread.h>

#define PRODUCERS_MAX 64
#define TEXT_BYTES (4 << 20)
#define TIMEOUT_MS 60000

static long long records, seconds, rate;
static size_t size;
static char *text;
static pthread_barrier_t connected;
static pthread_mutex_t commits_lock = PTHREAD_MUTEX_INITIALIZER;
static struct samples commits;

static void check(const char *what, rd_kafka_error_t *error) {
  if (error != nullptr) fail("%s: %s", what, rd_kafka_error_string(error));
}

// The commit fails unless every record was acknowledged.
static void transact(rd_kafka_t *client, rd_kafka_topic_t *topic, int partitions, uint32_t *state) {
  check("begin", rd_kafka_begin_transaction(client));
  for (long long i = 0; i < records; i++) {
    *state ^= *state << 13, *state ^= *state >> 17, *state ^= *state << 5;
    if (rd_kafka_produce(topic, (int32_t)(i % partitions), 0, text + *state % TEXT_BYTES, size, nullptr, 0,
                         nullptr) == -1)
      fail("produce: %s", rd_kafka_err2str(rd_kafka_last_error()));
  }
  check("commit", rd_kafka_commit_transaction(client, TIMEOUT_MS));
}

static void *produce(void *which) {
  char id[64];
  snprintf(id, sizeof id, "bench-%d", (int)(intptr_t)which);
  rd_kafka_conf_t *conf = configuration();
  set(conf, "transactional.id", id);
  rd_kafka_conf_set_error_cb(conf, on_error);
  rd_kafka_t *client = start(RD_KAFKA_PRODUCER, conf);
  rd_kafka_topic_t *topic = rd_kafka_topic_new(client, text_of("topic"), nullptr);
  int partitions = partitions_of(client, text_of("topic"));
  check("init", rd_kafka_init_transactions(client, TIMEOUT_MS));
  uint32_t state = 88172645u + (uint32_t)(intptr_t)which;
  transact(client, topic, partitions, &state);
  pthread_barrier_wait(&connected);

  uint64_t until = now_us() + (uint64_t)seconds * 1000000;
  for (uint64_t began, due = now_us(); (began = now_us()) < until;) {
    if (rate > 0) {
      if (due > began) usleep((useconds_t)(due - began));
      began = due;
      due += 1000000 / (uint64_t)rate;
    }
    transact(client, topic, partitions, &state);
    uint64_t took = now_us() - began;
    pthread_mutex_lock(&commits_lock);
    add_sample(&commits, took);
    pthread_mutex_unlock(&commits_lock);
  }
  return nullptr;
}

int main(int count, char **values) {
  read_arguments(count, values);
  records = number_or("records", 100);
  seconds = number_or("seconds", 5);
  rate = number_or("rate", 0);
  size = (size_t)number_or("size", 100);
  int producers = (int)number_or("producers", 1);
  if (producers < 1 || producers > PRODUCERS_MAX) fail("producers=%d: 1 to %d", producers, PRODUCERS_MAX);
  text = make_text(TEXT_BYTES + size);

  pthread_t threads[PRODUCERS_MAX];
  pthread_barrier_init(&connected, nullptr, (unsigned)producers + 1);
  for (int i = 0; i < producers; i++) pthread_create(&threads[i], nullptr, produce, (void *)(intptr_t)i);
  pthread_barrier_wait(&connected);
  uint64_t began = now_us();
  for (int i = 0; i < producers; i++) pthread_join(threads[i], nullptr);
  double took = (double)(now_us() - began) / 1e6;
  sort_samples(&commits);
  printf("{\"records\":%lld,\"seconds\":%.6f,\"transactionsPerSecond\":%.3f,\"p50Ms\":%.3f,\"p99Ms\":%.3f}\n",
         ((long long)commits.count + producers) * records, took, (double)commits.count / took,
         percentile(&commits, 0.5), percentile(&commits, 0.99));
  fflush(stdout);
  _exit(0);
}
