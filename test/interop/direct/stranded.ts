/** Scenarios in which a member reaches only the brokers, and its identity has been replaced. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { type DirectApplication, EXACTLY_ONCE } from '../../support/direct/direct-application.ts';
import type { MeteredGateway } from '../../support/direct/metered-gateway.ts';
import { waitFor } from '../../support/wait-for.ts';
import { EOS, type Scenario } from './scenarios.ts';

/** These end before, between and after the client's timeouts, and within the member's session. */
const RETURNS_S = [5, 25, 40];
const MARKED_PER_SECOND = 10;
const SHORT_DELIVERY = {
  'producer.delivery.timeout.ms': 15_000,
  'producer.request.timeout.ms': 10_000,
  'production.exception.handler': 'SkipFailedRecords',
};

/** Cuts `b` off just after a heartbeat and closes `a`, whose leave replaces the identity. */
async function strand(app: DirectApplication, { meter }: MeteredGateway, seconds: number) {
  await app.borrows('a', 'b');
  const identity = await app.identity();
  await meter.nextHeartbeat(`${app.id}-b`);
  meter.cutOff(`${app.id}-b`);
  await Promise.all([app.close('a'), sleep(seconds * 1000)]);
  expect(await app.identity(), 'the identity at the return').not.to.equal(identity);
  meter.restore();
  await app.settled(1);
  await app.borrows('b');
}

function punctuator(id: string, title: string, config: object, seconds: number): Scenario {
  return {
    id: `${id}-${seconds}s`,
    title: `${title}, after ${seconds} s`,
    options: { config: { ...EXACTLY_ONCE, ...config }, shape: 'ticks' },
    async run(app, gateway) {
      await app.createTopics();
      await Promise.all([app.start('a'), app.start('b')]);
      await app.settled(2);
      await app.ticksAgain('b', 0);
      await strand(app, gateway, seconds);
      await app.ticksAgain('b', Date.now());
    },
  };
}

/** A member whose wait ends before its limit, and before its transaction times out, keeps its task. */
function counter(
  id: string,
  what: string,
  options: Scenario['options'],
  seconds: number,
  keepsTask: boolean,
): Scenario {
  return {
    id: `${id}-${seconds}s`,
    title: `${keepsTask ? 'keeps the task and the exact output' : 'keeps the output exact'} of ${what} that is stranded for ${seconds} s`,
    options,
    async run(app, gateway) {
      await app.run('a', 'b');
      const expectTasksKept = app.watchTasks('b');
      await strand(app, gateway, seconds);
      await app.progresses();
      await app.expectExactOutput();
      if (keepsTask) expectTasksKept();
    },
  };
}

/** Duplicates could hide a loss in the counts, so these records have a key each. */
function shortDelivery(seconds: number): Scenario {
  return {
    id: `short-delivery-${seconds}s`,
    title: `loses no record with a short delivery timeout and a handler that resumes, after ${seconds} s`,
    options: { config: SHORT_DELIVERY },
    async run(app, gateway) {
      await app.run('a', 'b');
      const count = (seconds + 15) * MARKED_PER_SECOND;
      const marked = { keyPrefix: 'marked', count, keys: count, perSecond: MARKED_PER_SECOND };
      await Promise.all([
        app.cluster.client.call('produce', { topic: app.input, now: true, ...marked }),
        strand(app, gateway, seconds),
      ]);
      await app.progresses();
      await app.feed(0);
      let missing = Array.from({ length: count }, (_, index) => `marked${index}`);
      const hasAll = async () => {
        const { keys } = await app.digest();
        missing = missing.filter((key) => keys[key] === undefined);
        return missing.length === 0;
      };
      await waitFor('output for every record', hasAll, {
        timeoutMs: 60_000,
        pause: () => sleep(1_000),
        details: () => missing.join(),
      });
    },
  };
}

export const STRANDED: readonly Scenario[] = [
  ...RETURNS_S.flatMap((seconds) => [
    punctuator('expired', 'resumes an exactly-once punctuator with default timeouts', {}, seconds),
    punctuator(
      'short-block',
      'resumes an exactly-once punctuator with max.block.ms=5000',
      { 'max.block.ms': 5_000 },
      seconds,
    ),
    shortDelivery(seconds),
    counter(
      'stranded-eos',
      'an exactly-once member with default timeouts',
      { config: EXACTLY_ONCE },
      seconds,
      false,
    ),
  ]),
  counter('stranded-long', 'an exactly-once member with long transactions', EOS, 25, true),
  counter('stranded-alos', 'a member with default settings', {}, 25, true),
];
