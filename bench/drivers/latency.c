// Measures end-to-end latency at a fixed rate, with a producer and consumers= consumers in one process, each of which
// reads every record. The first warmup= seconds are not counted; then it prints "ready". SIGUSR1 ends the run early.
#include "kafka.h"
#include <pthread.h>
#include <sys/prctl.h>

#define CONSUMERS_MAX 16

// By all consumers together.
static atomic_ullong received;
static atomic_ullong wanted;
static unsigned long long skipped;
static volatile sig_atomic_t is_finishing;
static struct samples delays;
static pthread_mutex_t delays_lock = PTHREAD_MUTEX_INITIALIZER;

static void *consume(void *client) {
  uint64_t heard = now_us();
  for (unsigned long long own = 0; own < wanted;) {
    rd_kafka_message_t *message = rd_kafka_consumer_poll(client, 100);
    if (message == nullptr) {
      if (now_us() - heard > 20000000)
        fail("%llu of %llu records came, then none for 20 s", own, (unsigned long long)wanted);
      continue;
    }
    heard = now_us();
    if (message->err) fail("record: %s", rd_kafka_message_errstr(message));
    uint64_t sent, number;
    memcpy(&sent, message->payload, 8);
    memcpy(&number, (char *)message->payload + 8, 8);
    pthread_mutex_lock(&delays_lock);
    if (number >= skipped) add_sample(&delays, heard - sent);
    pthread_mutex_unlock(&delays_lock);
    own++;
    received++;
    rd_kafka_message_destroy(message);
  }
  return nullptr;
}

static rd_kafka_t *start_consumer() {
  rd_kafka_conf_t *conf = configuration();
  set(conf, "group.id", "bench");
  set(conf, "enable.auto.commit", "false");
  rd_kafka_conf_set_error_cb(conf, on_error);
  rd_kafka_t *consumer = start(RD_KAFKA_CONSUMER, conf);
  rd_kafka_poll_set_consumer(consumer);
  assign(consumer, text_of("topic"), 0, 1, 1);
  return consumer;
}

static void on_delivery(rd_kafka_t *, const rd_kafka_message_t *message, void *) {
  if (message->err) fail("record not acknowledged: %s", rd_kafka_err2str(message->err));
}

static void finish(int) {
  is_finishing = 1;
}

int main(int count, char **values) {
  read_arguments(count, values);
  unsigned long long rate = (unsigned long long)number_or("rate", 1000);
  size_t size = (size_t)number_or("size", 1024);
  skipped = rate * duration_us("warmup", 2) / 1000000;
  wanted = skipped + rate * duration_us("seconds", 10) / 1000000;
  signal(SIGUSR1, finish);
  if (size < 16) fail("size=%zu: at least 16", size);

  long long consumers_count = number_or("consumers", 1);
  if (consumers_count < 1 || consumers_count > CONSUMERS_MAX) fail("consumers=%lld: 1 to %d", consumers_count, CONSUMERS_MAX);
  rd_kafka_t *consumers[CONSUMERS_MAX];
  for (int i = 0; i < consumers_count; i++) consumers[i] = start_consumer();

  rd_kafka_conf_t *conf = configuration();
  set(conf, "acks", text_or("acks", "all"));
  set(conf, "linger.ms", text_or("linger", "0"));
  // A large queue, so that brokers that cannot keep up show as latency.
  set(conf, "queue.buffering.max.messages", "10000000");
  rd_kafka_conf_set_dr_msg_cb(conf, on_delivery);
  rd_kafka_conf_set_error_cb(conf, on_error);
  rd_kafka_t *producer = start(RD_KAFKA_PRODUCER, conf);
  rd_kafka_topic_t *topic = rd_kafka_topic_new(producer, text_of("topic"), nullptr);
  int partitions = partitions_of(producer, text_of("topic"));

  pthread_t threads[CONSUMERS_MAX];
  for (int i = 0; i < consumers_count; i++) pthread_create(&threads[i], nullptr, consume, consumers[i]);
  char *text = make_text(size);
  // With the default timer slack a sleep overruns by up to 50 us, and this thread would have to busy-wait.
  prctl(PR_SET_TIMERSLACK, 1000);
  uint64_t began = now_us();
  for (uint64_t number = 0; number < wanted; number++) {
    if (number == skipped) fprintf(stderr, "ready\n");
    if (is_finishing && number > skipped) wanted = number + 1;
    uint64_t due = began + number * 1000000 / rate, now;
    while ((now = now_us()) < due) {
      rd_kafka_poll(producer, 0);
      if (due - now > 40) usleep((useconds_t)(due - now - 20));
    }
    // Stamp the scheduled send time, so that a driver that falls behind does not hide the delay.
    memcpy(text, &due, 8);
    memcpy(text + 8, &number, 8);
    if (rd_kafka_produce(topic, (int32_t)(number % (unsigned)partitions), RD_KAFKA_MSG_F_COPY, text, size, nullptr, 0,
                         nullptr) == -1)
      fail("produce: %s", rd_kafka_err2str(rd_kafka_last_error()));
  }
  double backlog = (double)(wanted - received / (unsigned long long)consumers_count) / (double)(wanted - skipped);
  if (rd_kafka_flush(producer, 120000)) fail("not all records were acknowledged");
  for (int i = 0; i < consumers_count; i++) pthread_join(threads[i], nullptr);
  sort_samples(&delays);
  printf(
      "{\"records\":%llu,\"count\":%zu,\"p50Ms\":%.3f,\"p99Ms\":%.3f,\"p999Ms\":%.3f,\"maxMs\":%.3f,\"backlogShare\":%."
      "5f}\n",
      (unsigned long long)wanted, delays.count, percentile(&delays, 0.5), percentile(&delays, 0.99),
      percentile(&delays, 0.999), percentile(&delays, 1), backlog);
  fflush(stdout);
  _exit(0);
}
