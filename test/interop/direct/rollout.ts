/** Replaces the instances of an application in direct mode with other versions. */

import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Diagnosis } from '../../../src/admin/api/types.ts';
import type { MemberView } from '../../../src/admin/views.ts';
import {
  type Coordinator,
  DirectApplication,
  type Options,
  startDirectClient,
} from '../../support/direct/direct-application.ts';
import { waitForResponse } from '../../support/kafka/lag-api.ts';
import { fetchWithToken } from '../../support/security/admin-token.ts';
import { waitFor } from '../../support/wait-for.ts';

export const THREADS = 2;
export const TASKS = 4;
export const WAIT = { timeoutMs: 180_000, pause: () => sleep(500) };

/** The option `change` of `StreamsApp.java`. */
export type Change = '' | 'appended' | 'prepended' | 'input' | 'store';
export type Version = {
  readonly epoch: number;
  readonly change?: Change;
  readonly options?: Options;
  /** Runs the instance in a JVM of its own. The scenario must end with {@link Rollout.stop}. */
  readonly isKillable?: boolean;
};

export const FIRST: Version = { epoch: 0 };

export class Rollout {
  readonly secondInput: string;
  readonly secondOutput: string;
  /** The names of the running instances, oldest first. */
  readonly names: string[] = [];
  readonly #app: DirectApplication;
  readonly #coordinator: Coordinator;
  readonly #isStatic: boolean;
  readonly #options: Options;
  readonly #stateDirs = new Map<string, string>();
  /** The instances that have a JVM of their own. */
  readonly #killable = new Map<string, DirectApplication>();
  #count = 0;

  /** @param options Those of the application, for the instances that run apart from it. */
  constructor(
    app: DirectApplication,
    coordinator: Coordinator,
    { isStatic = false, options = {} as Options } = {},
  ) {
    this.#app = app;
    this.#coordinator = coordinator;
    this.#isStatic = isStatic;
    this.#options = options;
    this.secondInput = `${app.id}-in2`;
    this.secondOutput = `${app.id}-out2`;
  }

  /** Starts the input and two instances, by default of the first version. */
  async begin(first = FIRST, second = FIRST): Promise<void> {
    await this.#app.createTopics();
    await this.#app.feed(TASKS);
    await Promise.all([this.start(first), this.start(second)]);
    await this.settled();
  }

  /** Creates the topics of the later versions, with 50 records of input. */
  async createSecondTopics(): Promise<void> {
    const { client } = this.#app.cluster;
    const topics = { [this.secondInput]: TASKS, [this.secondOutput]: TASKS };
    await client.call('createTopics', { topics });
    await client.call('produce', { topic: this.secondInput, count: 50, keys: 50, now: true });
  }

  async expectSecondOutput(): Promise<void> {
    const fields = {
      topic: this.secondOutput,
      atLeast: 50,
      timeoutMs: 100_000,
      isolation: 'read_committed',
    };
    expect(await this.#app.cluster.client.call('digest', fields)).to.include({ records: 50 });
  }

  /** Returns the name of the instance. Instances with the same name share a state directory. */
  async start(version: Version, name = `i${++this.#count}`): Promise<string> {
    this.names.push(name);
    if (version.isKillable) {
      const { id, cluster } = this.#app;
      const own = { ...cluster, client: startDirectClient(cluster.brokers) };
      this.#killable.set(name, new DirectApplication(id, own, this.#coordinator, this.#options));
    }
    // On a busy machine, the previous run can outlast the timeout of its close and keep its lock.
    const hasStarted = () =>
      this.hostOf(name)
        .start(name, this.#optionsOf(name, version))
        .then(() => true)
        .catch((error) =>
          /same state directory/.test(`${error}`) ? false : Promise.reject(error),
        );
    await waitFor(`the start of ${this.#app.id}-${name}`, hasStarted, WAIT);
    return name;
  }

  /** Starts an instance, and waits until all of its threads have joined. */
  async join(version: Version, name?: string): Promise<string> {
    const { members } = await this.#app.group('its state', () => true);
    const started = await this.start(version, name);
    await this.joined(started, version, members);
    return started;
  }

  async close(name: string): Promise<void> {
    await this.hostOf(name).close(name);
    await this.kill(name);
  }

  /** Sends SIGKILL to the instance's own JVM, and expects that no thread had failed until then. */
  async kill(name: string): Promise<void> {
    const host = this.#killable.get(name);
    this.names.splice(this.names.indexOf(name), 1);
    this.#killable.delete(name);
    await host?.cluster.client.kill();
    expect(host?.events('uncaught') ?? []).to.deep.equal([]);
  }

  /** Kills the remaining JVMs of single instances. */
  async stop(): Promise<void> {
    await Promise.all([...this.#killable.keys()].map((name) => this.kill(name)));
  }

  /** The application whose JVM runs this instance. */
  hostOf(name: string): DirectApplication {
    return this.#killable.get(name) ?? this.#app;
  }

  /** Restarts the oldest instance if it is static. Otherwise starts another, and drains the oldest. */
  async replaceOldest(version: Version): Promise<void> {
    const [oldest = expect.fail('No instance is running')] = this.names;
    if (this.#isStatic) {
      await this.close(oldest);
      await this.join(version, oldest);
    } else {
      await this.join(version);
      await this.retire(oldest);
    }
    await this.settled();
  }

  /** Drains an instance as a stop hook does, and closes it. */
  async retire(name: string): Promise<void> {
    await this.drain([name]);
    await this.close(name);
  }

  /** Repeats the request until it succeeds. */
  async drain(
    names: readonly string[],
    route: 'drain' | 'undrain' = 'drain',
    options: { readonly activeOnly?: boolean } = {},
  ): Promise<void> {
    const { members } = await this.#app.group('its state', () => true);
    const processIds = names.map((name) => this.membersOf(name, members)[0]?.processId);
    const headers = { 'content-type': 'application/json' };
    const request = { method: 'POST', headers, body: JSON.stringify({ processIds, ...options }) };
    let body = '';
    const isSafe = async () => {
      const response = await fetchWithToken(this.url(route), request);
      body = await response.text();
      return response.ok || undefined;
    };
    await waitFor(`the ${route} of ${names} in ${this.#app.id}`, isSafe, {
      ...WAIT,
      details: () => body,
    });
  }

  async settled(): Promise<void> {
    await this.#app.settled(THREADS * this.names.length);
    await this.#app.progresses();
  }

  async hasEpoch(epoch: number): Promise<void> {
    await this.#app.group(`topology epoch ${epoch}`, (group) => group.topology?.epoch === epoch);
  }

  /** Starts an instance that is expected to stop, and returns its error. */
  async failureOf(version: Version): Promise<string> {
    const { id, cluster, input, output } = this.#app;
    const name = `i${++this.#count}`;
    // Its events have another id, so that they do not count as failures of the application.
    const config = { ...this.#options.config, 'application.id': id };
    const options = { ...this.#options, in: input, out: output, threads: THREADS, config };
    const doomed = new DirectApplication(`${id}-${name}`, cluster, this.#coordinator, options);
    await doomed.start(name, this.#optionsOf(name, version));
    try {
      return JSON.stringify(await waitFor('its failure', () => doomed.events('uncaught')[0], WAIT));
    } finally {
      await doomed.close(name);
    }
  }

  /** Waits until the diagnosis has a finding whose text matches. */
  async diagnoses(kind: string, text: RegExp): Promise<void> {
    const url = `http://${this.#coordinator.admin}/api/group?group=${this.#app.id}`;
    await waitForResponse<{ diagnosis: Diagnosis }>(`the finding ${text}`, url, ({ diagnosis }) =>
      diagnosis.findings.some((finding) => finding.kind === kind && text.test(finding.text)),
    );
  }

  url(path: string): string {
    return `http://${this.#coordinator.admin}/groups/${this.#app.id}/${path}`;
  }

  membersOf(name: string, members: readonly MemberView[]): readonly MemberView[] {
    return members.filter(({ clientId }) => clientId.startsWith(`${this.#app.id}-${name}-`));
  }

  /** @param former Members that do not count, because they belong to an earlier run of the instance. */
  async joined(
    name: string,
    { epoch }: Version,
    former: readonly MemberView[] = [],
  ): Promise<void> {
    const hasJoined = ({ memberId, topologyEpoch, memberEpoch }: MemberView) =>
      topologyEpoch === epoch &&
      memberEpoch > 0 &&
      former.every((old) => old.memberId !== memberId);
    await this.#app.group(
      `the join of ${name}`,
      ({ members }) => this.membersOf(name, members).filter(hasJoined).length === THREADS,
    );
  }

  /** Nothing connects to the endpoint, which only names the instance in query metadata. */
  #optionsOf(name: string, { epoch, change = '', options }: Version): Options {
    const stateDir =
      this.#stateDirs.get(name) ?? mkdtempSync(join(this.#app.cluster.folder, 'state-'));
    this.#stateDirs.set(name, stateDir);
    return {
      change,
      stateDir,
      in2: this.secondInput,
      out2: this.secondOutput,
      applicationServer: `127.0.0.1:${name.slice(1)}`,
      ...(this.#isStatic && { instanceId: name }),
      ...options,
      config: { 'topology.epoch': epoch, ...options?.config },
    };
  }
}
