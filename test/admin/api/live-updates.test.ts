import type { Readable } from 'node:stream';
import { expect } from 'chai';
import { LiveUpdates, STREAMS_MAX } from '../../../src/admin/api/live-updates.ts';
import { ManualClock } from '../../support/manual-clock.ts';
import { RecordingLogger } from '../../support/recording-logger.ts';

function setUp() {
  const clock = new ManualClock();
  const subject = { version: 0, polls: 0 };
  const fingerprint = async () => {
    subject.polls++;
    return [subject.version];
  };
  return {
    clock,
    subject,
    live: new LiveUpdates({ fingerprint, clock, log: new RecordingLogger() }),
  };
}

function eventsOf(stream: Readable): string {
  let text = '';
  while (stream.readableLength > 0) text += stream.read();
  return text.match(/(?<=^event: )\w+/gm)?.join(' ') ?? '';
}

describe('LiveUpdates', () => {
  it('coalesces changes, polls once for all consoles and stops after the last one', async () => {
    const { clock, subject, live } = setUp();
    const streams = [live.subscribe('g')];
    await clock.settle();
    streams.push(live.subscribe('g'));
    expect(streams.map(eventsOf)).to.deep.equal(['changed', 'changed']);
    for (; subject.version < 5; subject.version++) await clock.advance(100);
    await clock.advance(5_500);
    expect(streams.map(eventsOf)).to.deep.equal(['changed ping', 'changed ping']);
    live.close();
    await clock.advance(5_000);
    expect(subject.polls).to.equal(7);
  });

  for (const [pollMs, waitMs, events] of [
    [100, 1_000, ['changed', '', '', '']],
    [300, 3_000, ['changed', 'ping', 'ping', 'ping']],
    [2_000, 10_000, ['changed', 'ping', 'changed', 'ping']],
  ] as const) {
    it(`waits ${waitMs} ms after a poll of ${pollMs} ms, and keeps the console connected`, async () => {
      const clock = new ManualClock();
      const startsMs: number[] = [];
      const fingerprint = async () => {
        startsMs.push(clock.monotonicMs());
        await new Promise<void>((resolve) => clock.after(pollMs, resolve));
        return [];
      };
      const live = new LiveUpdates({ fingerprint, clock, log: new RecordingLogger() });
      const stream = live.subscribe(null);
      for (const event of events) {
        await clock.advance(pollMs);
        expect(eventsOf(stream)).to.equal(event);
        await clock.advance(waitMs);
      }
      const gapsMs = startsMs.slice(1).map((atMs, index) => atMs - (startsMs[index] ?? 0));
      expect(gapsMs).to.deep.equal(events.map(() => pollMs + waitMs));
    });
  }

  it('shares a response only while its subject is watched, and never across a poll', async () => {
    const { clock, live } = setUp();
    let builds = 0;
    const get = async () =>
      String(await live.share('g', '/tasks', async () => Buffer.from(String(++builds))));
    expect([await get(), await get()]).to.deep.equal(['1', '2']);
    live.subscribe('g');
    await clock.settle();
    expect(await Promise.all([get(), get()])).to.deep.equal(['3', '3']);
    await clock.advance(1_000);
    expect(await get()).to.equal('4');
  });

  it('disconnects only the console that stops reading', async () => {
    const { clock, subject, live } = setUp();
    const [slow, fast] = [live.subscribe('g'), live.subscribe('g').resume()];
    for (; subject.version < 30; subject.version++) await clock.advance(1_000);
    expect([slow.destroyed, fast.destroyed]).to.deep.equal([true, false]);
  });

  it('limits the number of streams', () => {
    const { live } = setUp();
    const [first] = Array.from({ length: STREAMS_MAX }, (_, index) => live.subscribe(`g${index}`));
    expect(() => live.subscribe(null)).to.throw('limit of 32 live consoles');
    first?.destroy();
    expect(() => live.subscribe(null)).not.to.throw();
  });
});
