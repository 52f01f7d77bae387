/** Scenarios with a subtopology whose inputs have different partition counts. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { DrainResponse, OverviewResponse } from '../../../src/admin/api/types.ts';
import { type DirectApplication, withoutLibrary } from '../../support/direct/direct-application.ts';
import { HeadgateProcess } from '../../support/headgate-process.ts';
import { waitForLag, waitForResponse } from '../../support/kafka/lag-api.ts';
import { waitFor } from '../../support/wait-for.ts';
import { EOS, type Scenario } from './scenarios.ts';

const RECORDS = 10;
const WAIT = { timeoutMs: 120_000, pause: () => sleep(500) };
/** A classic member does not leave when it closes. */
export const CLASSIC = { protocol: 'classic', config: { 'session.timeout.ms': 6_000 } };

/** The topics `in` and `in2` of an application. */
export class Inputs {
  readonly #app: DirectApplication;
  readonly #counts = new Map<string, number>();
  /** The number of records that have been written with each key. */
  readonly written: Record<string, number> = {};

  private constructor(app: DirectApplication) {
    this.#app = app;
  }

  static async create(app: DirectApplication, first: number, second: number): Promise<Inputs> {
    const inputs = new Inputs(app);
    inputs.#counts.set(app.input, first).set(`${app.input}2`, second);
    const topics = { ...Object.fromEntries(inputs.#counts), [app.output]: 1 };
    await app.cluster.client.call('createTopics', { topics });
    return inputs;
  }

  async grow(topic: string, count: number): Promise<void> {
    await this.#app.cluster.client.call('addPartitions', { topic, count });
    this.#counts.set(topic, count);
  }

  /** Gives each partition records with a key of its own. */
  async write(): Promise<void> {
    for (const [topic, count] of this.#counts) {
      for (let partition = 0; partition < count; partition++) {
        const key = `${topic}-${partition}`;
        const fields = { topic, partition, key, count: RECORDS };
        await this.#app.cluster.client.call('produce', { ...fields, now: true });
        this.written[key] = (this.written[key] ?? 0) + RECORDS;
      }
    }
  }

  /** Expects one output record for each input record, and under the shape `merge` its count. */
  async expectOutput(isCounted = true): Promise<void> {
    const total = Object.values(this.written).reduce((sum, count) => sum + count, 0);
    const { records, keys } = await this.#app.digest(total);
    const broken = Object.keys(keys).filter((key) => isCounted && !keys[key]?.steps);
    expect({ records, broken }).to.deep.equal({ records: total, broken: [] });
  }
}

/** Starts instances of the shape `merge` on inputs that have records in four partitions and in one. */
export async function startOnUnequalInputs(
  app: DirectApplication,
  names: readonly string[] = ['a', 'b'],
): Promise<Inputs> {
  const inputs = await Inputs.create(app, 4, 1);
  await inputs.write();
  await Promise.all(names.map((name) => app.start(name)));
  return inputs;
}

/** @param drains False for clients before 4.4, whose stateful tasks cannot be drained. */
export function unequalInputs(id: string, drains = true): Scenario {
  return {
    id,
    title: `counts all partitions of unequal inputs exactly once, through ${drains ? 'a drain' : 'a stop'} and the growth of one (${id})`,
    options: { ...EOS, shape: 'merge', in2: `${id}-in2` },
    flags: ['--set', 'group.streams.num.standby.replicas=1'],
    async run(app, { admin }) {
      const inputs = await startOnUnequalInputs(app);
      await inputs.expectOutput();
      await app.settled(2);
      const isSafe = async () => {
        const response = await fetch(`http://${admin}/groups/${id}/drain`, {
          method: 'POST',
          headers: { 'content-type': 'application/json' },
          body: JSON.stringify({ clientIds: [`${id}-a`] }),
        });
        expect(response.status).to.be.oneOf([200, 503]);
        return ((await response.json()) as DrainResponse).safe;
      };
      await Promise.all([inputs.write(), drains && waitFor('the drain', isSafe, WAIT)]);
      await app.close('a');
      await inputs.grow(`${id}-in2`, 3);
      await inputs.write();
      await inputs.expectOutput();
      await waitForLag(
        admin,
        id,
        'no lag in any partition that exists',
        ({ verdict, total, tasks }) =>
          verdict.severity === 'ok' &&
          total.workRecords === 0 &&
          tasks.flatMap(({ partitions }) => partitions).length === 7,
      );
    },
  };
}

export function resetPolicies(id: string): Scenario {
  return {
    id,
    title: `applies auto.offset.reset only to the partitions that exist (${id})`,
    options: { ...EOS, shape: 'merge', in2: `${id}-in2` },
    async run(app) {
      const inputs = await Inputs.create(app, 4, 2);
      for (const [name, policy] of Object.entries({ a: 'by_duration:PT1H', b: 'none' })) {
        await inputs.write();
        await app.start(name, { config: { 'auto.offset.reset': policy } });
        await inputs.expectOutput();
        await app.close(name);
      }
    },
  };
}

/** One input of a running application of the shape `union` grows, and all partitions get records. */
export async function growOneInput(app: DirectApplication): Promise<Inputs> {
  const inputs = await Inputs.create(app, 2, 2);
  await inputs.write();
  await app.start('a');
  await inputs.expectOutput(false);
  await inputs.grow(app.input, 4);
  await inputs.write();
  return inputs;
}

export const GROWN_INPUT: Scenario = {
  id: 'grown',
  title: 'reads the partitions that one of two inputs gains while the application runs',
  options: { shape: 'union', in2: 'grown-in2', config: { 'max.task.idle.ms': 1_000 } },
  async run(app) {
    const inputs = await growOneInput(app);
    await inputs.expectOutput(false);
  },
};

/** No task moves, so nothing but the growth makes the client look at its partitions again. */
export const GROWN_NARROW_INPUT: Scenario = {
  id: 'narrow',
  title: 'reads the partitions that the narrower input gains while every task keeps its owner',
  options: {
    ...EOS,
    shape: 'merge',
    in2: 'narrow-in2',
    config: { ...EOS.config, 'consumer.metadata.max.age.ms': 5_000 },
  },
  async run(app) {
    const inputs = await startOnUnequalInputs(app, ['a']);
    await inputs.expectOutput();
    await app.settled(1);
    await inputs.grow(`${app.input}2`, 4);
    await inputs.write();
    await inputs.expectOutput();
  },
};

export const WITHOUT_LIBRARY: Scenario = {
  id: 'stall',
  title: 'fails the readiness check, names the cause of the stall, and runs with the remedy',
  options: { shape: 'merge', in2: 'stall-in2', config: { 'commit.interval.ms': 1_000 } },
  async run(app, { admin, bootstrap }) {
    const config = withoutLibrary(bootstrap);
    const inputs = await Inputs.create(app, 4, 2);
    await inputs.write();
    await app.start('a', { ...CLASSIC, config: { ...CLASSIC.config, ...config } });
    await inputs.expectOutput();
    const check = async (...flags: readonly string[]) => {
      const args = ['groups', 'migration', app.id, '--admin', admin, '--check', ...flags];
      const command = new HeadgateProcess(args);
      return { code: await command.exited, text: command.out.join('\n') };
    };
    const isReady = async () => (await check('--allow-unequal-inputs')).code === 0;
    await waitFor('the readiness of the group', isReady, WAIT);
    const { code, text } = await check();
    expect(code).to.equal(1);
    expect(text).to.include('(stall-in=4, stall-in2=2)').and.include('max.task.idle.ms=-1');
    expect(text).to.include('session timeout of 6 s').and.not.include('Pattern');

    await app.start('b', { config });
    await app.group('the group takeover', ({ members }) => members.length === 2);
    await app.close('a');
    await app.settled(1);
    await inputs.write();
    const url = `http://${admin}/api/group?group=${app.id}`;
    const { diagnosis } = await waitForResponse<OverviewResponse>('the stall', url, (overview) =>
      overview.diagnosis.findings.some(
        ({ kind, severity }) => kind === 'stalledTask' && severity === 'warning',
      ),
    );
    const finding = diagnosis.findings.find(({ kind }) => kind === 'stalledTask');
    expect(finding?.text).to.match(/0_[23] .* stall-in2 has no partition [23]/);
    expect(finding?.advice).to.include('max.task.idle.ms=-1');

    await app.close('b');
    await app.start('c', { config: { ...config, 'max.task.idle.ms': -1 } });
    await inputs.expectOutput();
  },
};
