import { expect, test } from "vitest";
import { buildBatch } from "../records/build.ts";
import { buildEndTxnMarker } from "../records/control.ts";
import { decodeSnapshot, encodeSnapshot } from "./producers/producer-snapshot.ts";
import { LogFixture } from "./testing.ts";

/**
 * A partition directory that Apache Kafka 2.7.1 wrote: kafka.log.Log with segment.bytes=900, index.interval.bytes=200,
 * given the appends below with appendAsLeader, then flushed and closed. Files by name, in base64.
 */
const apache: Readonly<Record<string, string>> = {
  "00000000000000000000.index": "AAAABQAAAO4AAAAJAAAB3AAAAAwAAALK",
  "00000000000000000000.log":
    "AAAAAAAAAAAAAABrAAAAAAKtGP4JAAAAAAABAAABdIdugAAAAAF0h26AAQAAAAAAAA+gAAEAAAAAAAAAAjgAAAAEazAoAAAA" +
    "AAAAAAAAAAAAAAAAAAAAAAAAOAACAgRrMCgAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAgAAAGsAAAAAAuOKs9UAAAAA" +
    "AAEAAAF0h26ABwAAAXSHboAIAAAAAAAAD6EAAQAAAAAAAAACOAAAAARrMSgBAQEBAQEBAQEBAQEBAQEBAQEBAQA4AAICBGsx" +
    "KAEBAQEBAQEBAQEBAQEBAQEBAQEBAAAAAAAAAAAEAAAAawAAAAACZTHJWwAQAAAAAQAAAXSHboADAAABdIdugAQAAAAAAAAP" +
    "ogABAAAAAAAAAAI4AAAABGsyKAICAgICAgICAgICAgICAgICAgICADgAAgIEazIoAgICAgICAgICAgICAgICAgICAgIAAAAA" +
    "AAAAAAYAAABrAAAAAAJE2bR4AAAAAAABAAABdIdugAoAAAF0h26ACwAAAAAAAA+gAAEAAAACAAAAAjgAAAAEazMoAwMDAwMD" +
    "AwMDAwMDAwMDAwMDAwMAOAACAgRrMygDAwMDAwMDAwMDAwMDAwMDAwMDAwAAAAAAAAAACAAAAGsAAAAAAuo2gvIAAAAAAAEA" +
    "AAF0h26ABgAAAXSHboAHAAAAAAAAD6EAAQAAAAIAAAACOAAAAARrNCgEBAQEBAQEBAQEBAQEBAQEBAQEBAA4AAICBGs0KAQE" +
    "BAQEBAQEBAQEBAQEBAQEBAQEAAAAAAAAAAAKAAAAawAAAAAC4BxtWQAQAAAAAQAAAXSHboACAAABdIdugAMAAAAAAAAPogAB" +
    "AAAAAgAAAAI4AAAABGs1KAUFBQUFBQUFBQUFBQUFBQUFBQUFADgAAgIEazUoBQUFBQUFBQUFBQUFBQUFBQUFBQUAAAAAAAAA" +
    "AAwAAABCAAAAAALtkfgwADAAAAAAAAABdIdugAIAAAF0h26AAgAAAAAAAA+iAAH/////AAAAASAAAAAIAAAAAAwAAAAAAAIA",
  "00000000000000000000.timeindex": "AAABdIdugAgAAAADAAABdIdugAsAAAAH",
  "00000000000000000000.txnindex": "AAAAAAAAAAAPogAAAAAAAAAEAAAAAAAAAAwAAAAAAAAADQ==",
  "00000000000000000013.index": "AAAABQAAAO4AAAAJAAAB3AAAAAwAAALO",
  "00000000000000000013.log":
    "AAAAAAAAAA0AAABrAAAAAQKibBMrAAAAAAABAAABdIdugAkAAAF0h26ACgAAAAAAAA+gAAEAAAAEAAAAAjgAAAAEazYoBgYG" +
    "BgYGBgYGBgYGBgYGBgYGBgYAOAACAgRrNigGBgYGBgYGBgYGBgYGBgYGBgYGBgAAAAAAAAAADwAAAGsAAAABAtgSM5EAAAAA" +
    "AAEAAAF0h26ABQAAAXSHboAGAAAAAAAAD6EAAQAAAAQAAAACOAAAAARrNygHBwcHBwcHBwcHBwcHBwcHBwcHBwA4AAICBGs3" +
    "KAcHBwcHBwcHBwcHBwcHBwcHBwcHAAAAAAAAAAARAAAAawAAAAECMoZ0uwAQAAAAAQAAAXSHboABAAABdIdugAIAAAAAAAAP" +
    "ogABAAAABAAAAAI4AAAABGs4KAgICAgICAgICAgICAgICAgICAgIADgAAgIEazgoCAgICAgICAgICAgICAgICAgICAgAAAAA" +
    "AAAAABMAAABrAAAAAQLx6IF6AAAAAAABAAABdIdugAgAAAF0h26ACQAAAAAAAA+gAAEAAAAGAAAAAjgAAAAEazkoCQkJCQkJ" +
    "CQkJCQkJCQkJCQkJCQkAOAACAgRrOSgJCQkJCQkJCQkJCQkJCQkJCQkJCQAAAAAAAAAAFQAAAG0AAAABAhpOIkgAAAAAAAEA" +
    "AAF0h26ABAAAAXSHboAFAAAAAAAAD6EAAQAAAAYAAAACOgAAAAZrMTAoCgoKCgoKCgoKCgoKCgoKCgoKCgoAOgACAgZrMTAo" +
    "CgoKCgoKCgoKCgoKCgoKCgoKCgoAAAAAAAAAABcAAABtAAAAAQIUPIAEABAAAAABAAABdIdugAAAAAF0h26AAQAAAAAAAA+i" +
    "AAEAAAAGAAAAAjoAAAAGazExKAsLCwsLCwsLCwsLCwsLCwsLCwsLADoAAgIGazExKAsLCwsLCwsLCwsLCwsLCwsLCwsLAAAA" +
    "AAAAAAAZAAAAQgAAAAECvpQRfgAwAAAAAAAAAXSHboAAAAABdIdugAAAAAAAAAAPogAB/////wAAAAEgAAAACAAAAAEMAAAAAAACAA==",
  "00000000000000000013.snapshot":
    "AAH4+OaxAAAAAwAAAAAAAA+gAAEAAAADAAAAAAAAAAcAAAABAAABdIdugAv///////////////8AAAAAAAAPoQABAAAAAwAA" +
    "AAAAAAAJAAAAAQAAAXSHboAH////////////////AAAAAAAAD6IAAQAAAAMAAAAAAAAACwAAAAEAAAF0h26AAgAAAAL//////////w==",
  "00000000000000000013.timeindex": "AAABdIdugAoAAAAB",
  "00000000000000000026.index": "AAAABQAAAPIAAAAJAAAB5AAAAAwAAALW",
  "00000000000000000026.log":
    "AAAAAAAAABoAAABtAAAAAgJkaHoVAAAAAAABAAABdIdugAcAAAF0h26ACAAAAAAAAA+gAAEAAAAIAAAAAjoAAAAGazEyKAwM" +
    "DAwMDAwMDAwMDAwMDAwMDAwMADoAAgIGazEyKAwMDAwMDAwMDAwMDAwMDAwMDAwMAAAAAAAAAAAcAAAAbQAAAAICubtFowAA" +
    "AAAAAQAAAXSHboADAAABdIdugAQAAAAAAAAPoQABAAAACAAAAAI6AAAABmsxMygNDQ0NDQ0NDQ0NDQ0NDQ0NDQ0NDQA6AAIC" +
    "BmsxMygNDQ0NDQ0NDQ0NDQ0NDQ0NDQ0NDQAAAAAAAAAAHgAAAG0AAAACApKDvCgAEAAAAAEAAAF0h26ACgAAAXSHboALAAAA" +
    "AAAAD6IAAQAAAAgAAAACOgAAAAZrMTQoDg4ODg4ODg4ODg4ODg4ODg4ODg4AOgACAgZrMTQoDg4ODg4ODg4ODg4ODg4ODg4O" +
    "Dg4AAAAAAAAAACAAAABtAAAAAgKLxTAUAAAAAAABAAABdIdugAYAAAF0h26ABwAAAAAAAA+gAAEAAAAKAAAAAjoAAAAGazE1" +
    "KA8PDw8PDw8PDw8PDw8PDw8PDw8PADoAAgIGazE1KA8PDw8PDw8PDw8PDw8PDw8PDw8PAAAAAAAAAAAiAAAAbQAAAAIC290t" +
    "9AAAAAAAAQAAAXSHboACAAABdIdugAMAAAAAAAAPoQABAAAACgAAAAI6AAAABmsxNigQEBAQEBAQEBAQEBAQEBAQEBAQEAA6" +
    "AAICBmsxNigQEBAQEBAQEBAQEBAQEBAQEBAQEAAAAAAAAAAAJAAAAG0AAAACAntUg80AEAAAAAEAAAF0h26ACQAAAXSHboAK" +
    "AAAAAAAAD6IAAQAAAAoAAAACOgAAAAZrMTcoEREREREREREREREREREREREREREAOgACAgZrMTcoERERERERERERERERERER" +
    "EREREREAAAAAAAAAACYAAABCAAAAAgKOA0lPADAAAAAAAAABdIdugAkAAAF0h26ACQAAAAAAAA+iAAH/////AAAAASAAAAAI" +
    "AAAAAAwAAAAAAAIA",
  "00000000000000000026.snapshot":
    "AAGPcnl+AAAAAwAAAAAAAA+gAAEAAAAHAAAAAAAAABQAAAABAAABdIdugAn///////////////8AAAAAAAAPoQABAAAABwAA" +
    "AAAAAAAWAAAAAQAAAXSHboAF////////////////AAAAAAAAD6IAAQAAAAcAAAAAAAAAGAAAAAEAAAF0h26AAAAAAAL//////////w==",
  "00000000000000000026.timeindex": "AAABdIdugAsAAAAF",
  "00000000000000000026.txnindex": "AAAAAAAAAAAPogAAAAAAAAAeAAAAAAAAACYAAAAAAAAAJw==",
  "00000000000000000039.snapshot":
    "AAGDZ5KPAAAAAwAAAAAAAA+gAAEAAAALAAAAAAAAACEAAAABAAABdIdugAf///////////////8AAAAAAAAPoQABAAAACwAA" +
    "AAAAAAAjAAAAAQAAAXSHboAD////////////////AAAAAAAAD6IAAQAAAAsAAAAAAAAAJQAAAAEAAAF0h26ACQAAAAL//////////w==",
  "leader-epoch-checkpoint": "MAozCjAgMAoxIDEzCjIgMjYK",
};

const config = { segmentBytes: 900, indexIntervalBytes: 200 };

function appendAll(fixture: LogFixture): void {
  for (let index = 0; index < 18; index++) {
    const epoch = Math.floor(index / 6);
    const producerId = 4000 + (index % 3);
    const timestamp = 1_600_000_000_000 + ((index * 7) % 11);
    const records = [0, 1].map((delta) => ({
      key: Buffer.from(`k${index}`),
      value: Buffer.alloc(20, index),
      timestamp: timestamp + delta,
    }));
    fixture.appendBytes(
      buildBatch(records, {
        producerId,
        producerEpoch: 1,
        baseSequence: 2 * Math.floor(index / 3),
        transactional: producerId === 4002,
      }),
      epoch,
    );
    if (index % 6 === 5)
      fixture.appendBytes(
        buildEndTxnMarker(4002, 1, { committed: index === 11, coordinatorEpoch: 2, timestamp }),
        epoch,
        "coordinator",
      );
  }
}

/** Without what Apache Kafka ignores: our own file, and all but a producer's last entry in a snapshot. */
function files(fixture: LogFixture): Record<string, string> {
  const names = [...fixture.files().keys()].filter((name) => name !== "odradek-segments");
  const contentOf = (name) =>
    name.endsWith(".snapshot")
      ? encodeSnapshot(new Map([...decodeSnapshot(fixture.content(name))].map((entry) => [entry.producerId, entry])))
      : fixture.content(name);
  return Object.fromEntries(names.map((name) => [name, contentOf(name).toString("base64")]));
}

test("the same appends produce the same files as Apache Kafka, byte for byte", async () => {
  const fixture = new LogFixture(config);
  appendAll(fixture);
  await fixture.settle(fixture.log.close());
  expect(files(fixture)).toEqual(apache);
});

test("opening and closing a log that Apache Kafka closed leaves it unchanged", async () => {
  const ours = new LogFixture(config);
  appendAll(ours);
  const fixture = new LogFixture(config);
  await fixture.settle(fixture.log.close());
  for (const [name, content] of Object.entries(apache)) fixture.write(name, Buffer.from(content, "base64"));
  await fixture.reopen({ clean: true, recoveryPoint: 39, highWatermark: 39 });
  expect(await fixture.readAll()).toEqual(await ours.readAll());
  expect([fixture.log.endOffset, fixture.log.lastStableOffset, fixture.log.latestEpoch]).toEqual([39, 39, 2]);
  expect(fixture.log.abortedTransactions(0, 39)).toEqual(ours.log.abortedTransactions(0, 39));
  const numbers = (log: LogFixture): unknown[] =>
    [...log.log.producers.values()].map((one) => [
      one.producerId,
      one.epoch,
      one.coordinatorEpoch,
      one.batches.at(-1)?.lastSequence,
    ]);
  expect(numbers(fixture)).toEqual(numbers(ours));
  await fixture.settle(fixture.log.close());
  expect(files(fixture)).toEqual(apache);
});

test("recovery rebuilds the same indexes and snapshots that Apache Kafka wrote", async () => {
  const fixture = new LogFixture(config);
  fixture.node.kill();
  fixture.node.start();
  for (const [name, content] of Object.entries(apache))
    if (name.endsWith(".log")) fixture.write(name, Buffer.from(content, "base64"));
  await fixture.reopen({ clean: false });
  await fixture.settle(fixture.log.close());
  expect(files(fixture)).toEqual(apache);
});
