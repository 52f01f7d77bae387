import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { GroupStateResponse, MemberView } from '../../../src/admin/views.ts';
import {
  type Cluster,
  DirectApplication,
  type Options,
  withoutLibrary,
} from '../../support/direct/direct-application.ts';
import { EXCEPTIONS } from '../../support/exceptions.ts';
import { readJournal } from '../../support/kafka/lag-api.ts';
import { waitFor } from '../../support/wait-for.ts';
import { groupIdOf, type Mode, type Site } from './site.ts';

export const TAKEOVER_TIMEOUT_MS = 4_000;
export const TAKEOVER_CONFIGS = {
  'streams.num.standby.replicas': 1,
  'streams.takeover.timeout.ms': TAKEOVER_TIMEOUT_MS,
};
export const NO_STANDBY_CONFIGS = {
  'streams.takeover.timeout.ms': TAKEOVER_TIMEOUT_MS,
  'streams.takeover.standby.required': false,
};
/** The flags of `headgate serve` that give every group those configs. */
export const TAKEOVER_FLAGS = Object.entries(TAKEOVER_CONFIGS).flatMap(([name, value]) => [
  '--set',
  `group.${name}=${value}`,
]);
/** A removal can wait for a measurement of the changelogs, and for the standbys' next reports. */
const REMOVAL_DELAY_MAX_MS = 3_000;
/** The heartbeat interval of a group that has set a takeover timeout. */
const HEARTBEAT_INTERVAL_MS = 1_000;
/** The last heartbeat can precede a freeze by one interval and this delay. */
const HEARTBEAT_DELAY_MAX_MS = 1_000;
/** The default of `streams.acceptable.recovery.lag`. */
const ACCEPTABLE_LAG = 10_000;
const WAIT = { timeoutMs: 120_000, pause: () => sleep(500) };
/** A text in each error that Kafka's client can throw on a removed thread. */
const DEATHS = {
  pollWithoutSubscription: EXCEPTIONS.pollWithoutSubscription.quote,
  // A client with a long retry back-off throws this error without the exception's usual text.
  offsetsOfRemovedMember: 'UnknownMemberIdException',
};

export type GroupKind = {
  readonly mode: Mode;
  readonly name: string;
  readonly isStatic: boolean;
  /** Set if the group has `NO_STANDBY_CONFIGS`. */
  readonly lacksStandbys?: true;
  /** The stream threads of each process, by default one. */
  readonly threads?: number;
  /** The processes beside `a`. */
  readonly survivors: readonly string[];
  readonly options: Options;
};
type Line = { readonly atMs: number; readonly text: string };

/** An application, by default a counting one, with one task for each thread. Process `a` runs in a JVM that can fail. */
export class WatchedGroup {
  readonly id: string;
  readonly kind: GroupKind;
  /** Runs the input and the survivors. */
  readonly app: DirectApplication;
  readonly names: readonly string[];
  /** The number of tasks, and of members. */
  readonly #taskCount: number;
  readonly #site: Site;
  readonly #options: Options;
  readonly #stateDir: string;
  #victim: DirectApplication | undefined;
  #excusedDeaths = 0;

  constructor(site: Site, kind: GroupKind) {
    this.id = groupIdOf(kind.mode, kind.name);
    this.kind = kind;
    this.names = ['a', ...kind.survivors];
    const { threads = 1 } = kind;
    this.#taskCount = threads * this.names.length;
    this.#site = site;
    const config = {
      ...kind.options.config,
      ...(kind.mode === 'gateway' && withoutLibrary(site.bootstrap)),
    };
    this.#options = { ...kind.options, threads, tasks: this.#taskCount, config };
    this.#stateDir = mkdtempSync(join(site.driver.folder, 'victim-'));
    this.app = new DirectApplication(this.id, site.driver, site, this.#options);
  }

  get victim(): DirectApplication {
    return this.#victim ?? expect.fail(`${this.id}-a has not started`);
  }

  enableTakeovers(): Promise<void> {
    return this.configure(this.kind.lacksStandbys ? NO_STANDBY_CONFIGS : TAKEOVER_CONFIGS);
  }

  async configure(set: object): Promise<void> {
    const { driver, bootstrap } = this.#site;
    await driver.client.call('setGroupConfig', { bootstrap, group: this.id, set });
  }

  /** Creates the topics, and starts the input and all processes. */
  async run(jvm: Cluster, victimOptions: Options = {}): Promise<void> {
    await this.app.createTopics();
    await this.feed();
    await Promise.all([this.startVictim(jvm, victimOptions), this.startSurvivors()]);
  }

  feed(): Promise<void> {
    return this.app.feed(2 * this.#taskCount);
  }

  /** Gives each task more keys than the acceptable lag. */
  async growState(): Promise<void> {
    const { input, cluster } = this.app;
    const count = 1.2 * ACCEPTABLE_LAG * this.#taskCount;
    await cluster.client.call('produce', {
      topic: input,
      count,
      keys: count,
      keyPrefix: 'state',
      now: true,
    });
    await this.processes();
    const topic = `${this.id}-counts-changelog`;
    const ends = (await cluster.client.call('endOffsets', { topic })) as number[];
    expect(Math.min(...ends), `the changelog of ${this.id}`).to.be.above(ACCEPTABLE_LAG);
  }

  /** Starts process `a`, always with the same state directory. */
  startVictim(jvm: Cluster, options: Options = {}): Promise<void> {
    if (this.#victim?.cluster !== jvm) this.#excusedDeaths = 0;
    this.#victim = new DirectApplication(this.id, jvm, this.#site, this.#options);
    return this.#victim.start('a', {
      ...this.#identityOf('a'),
      stateDir: this.#stateDir,
      ...options,
    });
  }

  async startSurvivors(): Promise<void> {
    const { survivors } = this.kind;
    await Promise.all(survivors.map((name) => this.app.start(name, this.#identityOf(name))));
  }

  async update(options: Options): Promise<void> {
    for (const name of this.names)
      await (name === 'a' ? this.victim : this.app).update(name, options);
  }

  /** Waits until each thread has one active task and this many standbys in all. */
  balanced(standbyCount: number): Promise<GroupStateResponse> {
    return this.app.group(
      'one task on each thread',
      ({ state, members, pending }) =>
        state === 'Stable' &&
        pending.staged.length === 0 &&
        members.length === this.#taskCount &&
        members.every(
          ({ assigned, isDirect }) => assigned.active.length === 1 && isDirect !== null,
        ) &&
        members.flatMap(({ assigned }) => assigned.standby).length === standbyCount,
    );
  }

  /**
   * Waits until each task has a standby that has reported an acceptable lag, and so could take over.
   * A group without standbys only has to be balanced.
   */
  caughtUp(): Promise<GroupStateResponse> {
    if (this.kind.lacksStandbys) return this.balanced(0);
    let details = '';
    const poll = async () => {
      const group = await this.balanced(this.#taskCount);
      const topic = `${this.id}-counts-changelog`;
      const ends = (await this.app.cluster.client.call('endOffsets', { topic })) as number[];
      const lags = ends.map((end, partition) => {
        const task = `0_${partition}`;
        const standby = group.members.find(({ assigned }) => assigned.standby.includes(task));
        return end - Number(standby?.taskOffsets[task]);
      });
      details = `Their lags are ${lags.join(', ')}`;
      return lags.every((lag) => lag <= ACCEPTABLE_LAG) && group;
    };
    return waitFor(`the standbys of ${this.id}`, poll, { ...WAIT, details: () => details });
  }

  /**
   * Waits until every task has committed a record that is written from now on, and no open
   * transaction hides the output. Each output partition has records of all tasks, and so cannot tell.
   */
  async processes(): Promise<void> {
    const { input, cluster } = this.app;
    const ends = (await cluster.client.call('endOffsets', { topic: input })) as number[];
    const poll = async () => {
      const fields = { group: this.id, kind: 'consumer' };
      const offsets = (await cluster.client.call('offsets', fields)) as Record<string, number>;
      return ends.every((end, partition) => (offsets[`${input}-${partition}`] ?? 0) > end);
    };
    await Promise.all([waitFor(`the commits of ${this.id}`, poll, WAIT), this.app.progresses()]);
  }

  memberOfVictim({ members }: GroupStateResponse): MemberView | undefined {
    return members.find((member) => this.#isOfVictim(member));
  }

  async journal(sinceMs: number, pattern = /./): Promise<readonly Line[]> {
    return (await readJournal(this.#site.admin, this.id))
      .filter(({ atMs }) => atMs >= sinceMs)
      .flatMap(({ atMs, because }) => because.map((text) => ({ atMs, text })))
      .filter(({ text }) => pattern.test(text));
  }

  /** Returns the number of records that each restoration of an active task has read since a time. */
  restorations(sinceMs: number): readonly number[] {
    return [this.app, this.victim]
      .flatMap(({ cluster }) => cluster.client.lines)
      .filter(({ event }) => event === 'restore-end' || event === 'restore-suspended')
      .filter(({ partition, at = 0 }) => partition?.startsWith(`${this.id}-`) && at >= sinceMs)
      .map(({ records }) => records ?? expect.fail('A restoration has no number of records'));
  }

  /** Expects that only `a` is removed, for its silence and in about the timeout. Returns the delay. */
  async expectTakeover(
    before: GroupStateResponse,
    frozenAtMs: number,
    timeoutMs: number,
    intervalMs = HEARTBEAT_INTERVAL_MS,
  ): Promise<number> {
    const poll = async () => {
      const lines = await this.journal(frozenAtMs, /was removed/);
      return lines.length > 0 && lines;
    };
    const lines = await waitFor(`a removal from ${this.id}`, poll, WAIT);
    const removals = lines
      .flatMap(({ text }) => text.split('; '))
      .filter((reason) => reason.includes('was removed'));
    const cause = `its process was silent for ${timeoutMs} ms`;
    expect(removals).to.have.members(
      before.members
        .filter((member) => this.#isOfVictim(member))
        .map(({ memberId }) => `${memberId} was removed because ${cause}`),
    );
    const delayMs = (lines[0]?.atMs ?? 0) - frozenAtMs;
    expect(delayMs, `the removal from ${this.id}`).to.be.within(
      timeoutMs - intervalMs - HEARTBEAT_DELAY_MAX_MS,
      timeoutMs + REMOVAL_DELAY_MAX_MS,
    );
    return delayMs;
  }

  /** Expects that the group processes with the members that it had before, in the same epoch. */
  async expectNoRemoval(before: GroupStateResponse, sinceMs: number): Promise<void> {
    await this.processes();
    const after = await this.app.settled(this.#taskCount);
    expect(await this.journal(sinceMs, /was removed/), this.id).to.deep.equal([]);
    const summary = ({ groupEpoch, members }: GroupStateResponse) => ({
      groupEpoch,
      members: members.map(({ memberId, assigned }) => ({ memberId, assigned })),
    });
    expect(summary(after), this.id).to.deep.equal(summary(before));
    this.expectNoThreadDeath();
  }

  expectNoThreadDeath(): void {
    const deaths = this.victim.events('uncaught').slice(this.#excusedDeaths);
    expect([...this.app.events('uncaught'), ...deaths]).to.deep.equal([]);
  }

  /** Through the gateway, Kafka's client can stop the thread of `a` once after each removal. */
  expectOnlyDeathsOfRemovedThreads(id: keyof typeof DEATHS = 'pollWithoutSubscription'): void {
    const death = this.victim.events('uncaught')[this.#excusedDeaths];
    if (this.kind.mode === 'gateway' && JSON.stringify(death ?? '').includes(DEATHS[id])) {
      this.#excusedDeaths += 1;
      console.log(`      ${this.id}: ${id}, ${this.#excusedDeaths} so far`);
    }
    this.expectNoThreadDeath();
  }

  /** Prints what explains a failure. */
  async printHistory(sinceMs: number): Promise<void> {
    const lines = (await this.journal(sinceMs)).map(
      ({ atMs, text }) => `${new Date(atMs).toISOString()} ${text}`,
    );
    const problems = [...this.app.problems(), ...(this.#victim?.problems() ?? [])];
    console.log([`The journal of ${this.id}:`, ...lines, ...problems].join('\n'));
  }

  #isOfVictim({ clientId }: MemberView): boolean {
    return clientId.startsWith(`${this.id}-a-`);
  }

  #identityOf(name: string): Options {
    return this.kind.isStatic ? { instanceId: name } : {};
  }
}

/** Runs a step for all groups at once. */
export function inEach<T>(
  groups: readonly WatchedGroup[],
  step: (group: WatchedGroup) => Promise<T>,
): Promise<T[]> {
  return Promise.all(groups.map(step));
}

/** Waits for caught-up standbys. The result expects the takeovers after `a` was frozen at a time. */
export async function prepareTakeovers(
  groups: readonly WatchedGroup[],
  timeoutMs = TAKEOVER_TIMEOUT_MS,
): Promise<(frozenAtMs: number) => Promise<void>> {
  const checks = await inEach(groups, async (group) => {
    const before = await group.caughtUp();
    return (frozenAtMs: number) => group.expectTakeover(before, frozenAtMs, timeoutMs);
  });
  return async (frozenAtMs) => {
    const delaysMs = await Promise.all(checks.map((check) => check(frozenAtMs)));
    console.log(`      removed after ${delaysMs.join(', ')} ms`);
  };
}

/** Waits for caught-up standbys, runs the event, and expects that it costs no member its place. */
export async function withoutRemoval<T>(
  groups: readonly WatchedGroup[],
  event: () => Promise<T>,
): Promise<T> {
  const sinceMs = Date.now();
  const checks = await inEach(groups, async (group) => {
    const before = await group.caughtUp();
    return () => group.expectNoRemoval(before, sinceMs);
  });
  const result = await event();
  await Promise.all(checks.map((check) => check()));
  return result;
}
