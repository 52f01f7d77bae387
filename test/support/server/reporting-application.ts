import { expect } from 'chai';
import type { KeyValue } from '../../../machines/model/topology.ts';
import { ClientConnection } from '../../../src/client/connection.ts';
import { expectAccepted, ScriptedMember } from '../../../src/client/member.ts';
import { formatHostPort, type HostPort } from '../../../src/lib/host-port.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { FakeIo } from '../fake-io.ts';
import { sourceSubtopology, topicInfo, topology } from '../machines/topology-samples.ts';
import { waitFor } from '../wait-for.ts';

type ConfigRow = { readonly name: string; readonly value: string; readonly source: string };

/** A stateful application on the topic `in`, whose members send client tags as the Java library does. */
export class ReportingApplication implements Disposable {
  readonly groupId: string;
  readonly #members = new Map<string, ScriptedMember>();
  #address: HostPort;
  #connection: ClientConnection | undefined;

  constructor(address: HostPort, groupId = 'orders') {
    this.#address = address;
    this.groupId = groupId;
  }

  /** Starts an instance. Without tags, it is one that connects through the gateway. */
  async start(memberId: string, tags: readonly KeyValue[] = []): Promise<void> {
    this.#connection ??= await ClientConnection.open(this.#address, { clientId: 'app' });
    const link = {
      request: (api, fields) =>
        this.#connection?.request(
          api,
          'clientTags' in fields ? { ...fields, clientTags: tags } : fields,
        ),
    } as ClientConnection;
    const stateChangelogTopics = [topicInfo(`${this.groupId}-counts-changelog`)];
    const member = new ScriptedMember(link, {
      groupId: this.groupId,
      memberId,
      topology: topology(sourceSubtopology('0', { sourceTopics: ['in'], stateChangelogTopics })),
    });
    const joined = await waitFor('the join', async () => {
      const response = await member.join();
      return response.errorCode === ERROR_CODES.COORDINATOR_LOAD_IN_PROGRESS ? undefined : response;
    });
    expectAccepted(joined, 'join');
    this.#members.set(memberId, member);
  }

  /** Continues with another server, once that has loaded the group. */
  async reconnect(address: HostPort): Promise<void> {
    this.#connection?.close();
    this.#address = address;
    this.#connection = await ClientConnection.open(address, { clientId: 'app' });
    for (const member of this.#members.values())
      await waitFor(
        'a heartbeat',
        async () => (await member.heartbeat()).errorCode === ERROR_CODES.NONE,
      );
  }

  /** Stops instances, and lets each remaining one send a heartbeat. */
  async stop(...memberIds: readonly string[]): Promise<void> {
    for (const memberId of memberIds) {
      await this.#members.get(memberId)?.leave();
      this.#members.delete(memberId);
    }
    await this.heartbeat();
  }

  /** The changelog is empty, so each member reports its replicas as caught up. */
  async heartbeat(): Promise<void> {
    for (const member of this.#members.values()) {
      member.applyAssignment();
      const offsets = [...member.owned.standbyTasks, ...member.owned.warmupTasks].flatMap(
        ({ subtopologyId, partitions }) =>
          partitions.map((partition) => ({ subtopologyId, partition, offset: 0n })),
      );
      const response = await member.heartbeat({ taskOffsets: offsets, taskEndOffsets: offsets });
      expectAccepted(response, 'send a heartbeat');
    }
  }

  /** Waits until both tasks run, each with this number of standbys. */
  async settles(standbysPerTask: number): Promise<void> {
    const count = (role: 'activeTasks' | 'standbyTasks') =>
      [...this.#members.values()]
        .flatMap(({ owned }) => owned[role])
        .flatMap(({ partitions }) => partitions).length;
    await waitFor(
      `${standbysPerTask} standbys per task`,
      async () => {
        await this.heartbeat();
        return count('activeTasks') === 2 && count('standbyTasks') === 2 * standbysPerTask;
      },
      { details: () => JSON.stringify([...this.#members].map(([id, { owned }]) => [id, owned])) },
    );
  }

  /** Runs `groups config`, and returns `VALUE SOURCE` by the name of each config without its prefix. */
  async configs(...flags: readonly string[]): Promise<Readonly<Record<string, string>>> {
    const io = new FakeIo();
    const bootstrap = `--bootstrap=${formatHostPort(this.#address)}`;
    const exitCode = await io.run('groups', 'config', this.groupId, '--json', bootstrap, ...flags);
    expect(exitCode, io.errors).to.equal(0);
    const rows: readonly ConfigRow[] = JSON.parse(io.output);
    return Object.fromEntries(
      rows.map(({ name, value, source }) => [
        name.replace('streams.', ''),
        `${value || '-'} ${source}`,
      ]),
    );
  }

  /** Returns the number of standbys and the rack-aware tags, as {@link configs} shows them. */
  async placement(...flags: readonly string[]): Promise<readonly unknown[]> {
    const configs = await this.configs(...flags);
    return [configs['num.standby.replicas'], configs['rack.aware.assignment.tags']];
  }

  [Symbol.dispose](): void {
    this.#connection?.close();
  }
}
