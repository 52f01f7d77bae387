import { type ChangelogSizes, NOT_MEASURED } from '../../../machines/model/changelog-sizes.ts';
import type { HeartbeatRequest, HeartbeatResponse } from '../../../machines/state/commands.ts';
import { GroupFixture } from '../machines/group-fixture.ts';
import { readReports, readRoles, writeRoles } from './refiner.ts';

const CHANGELOG = 'app-store-changelog';

/**
 * A group with stateful tasks, two by default, default intervals and an acceptable lag of 10,000. The
 * test sets the assignor's result and the members' reports, in the notation of `refiner.ts`.
 */
export class PlacementFixture extends GroupFixture {
  /** The result of later assignor runs. The active tasks of absent members go to the first one. */
  targets: Readonly<Record<string, string>> = {};
  assignorRuns = 0;
  readonly #journal: string[] = [];
  readonly #responses = new Map<string, HeartbeatResponse | undefined>();

  constructor({ usesPlacementRules = true } = {}, taskCount = 2) {
    super({ in: taskCount, topology: 'T' });
    const { coordinator } = this;
    const { behaviour, settings, coordinatorSettings } = coordinator;
    coordinator.behaviour = { ...behaviour, usesPlacementRules };
    coordinator.settings = { ...settings, numWarmupReplicas: 2 };
    coordinator.coordinatorSettings = { ...coordinatorSettings, handoverHeartbeatIntervalMs: 300 };
    coordinator.assignor = ({ members }) => {
      this.assignorRuns++;
      const roles = members.map(({ memberId }) => readRoles(this.targets[memberId]));
      const isOwned = (partition: number) =>
        roles.some(({ active }) => active[0]?.partitions.includes(partition));
      const [first = readRoles(), ...others] = roles;
      const partitions = [...Array(taskCount).keys()].filter(
        (partition) => !isOwned(partition) || first.active[0]?.partitions.includes(partition),
      );
      const active = partitions.length === 0 ? [] : [{ subtopologyId: '0', partitions }];
      return { members: [{ active, standby: first.standby }, ...others], unassigned: [] };
    };
    const heartbeat = coordinator.heartbeat.bind(coordinator);
    coordinator.heartbeat = (request, client) => {
      const outcome = heartbeat(request, client);
      this.#journal.push(...outcome.because);
      this.#responses.set(request.memberId, outcome.response);
      return outcome;
    };
  }

  get names(): readonly string[] {
    return [...(this.coordinator.entry.group?.members.keys() ?? [])].sort();
  }

  /** Starts the members with the given tasks, without warm-ups. */
  start(targets: Readonly<Record<string, string>>): this {
    const { coordinator } = this;
    const { settings } = coordinator;
    const hasStandby = Object.values(targets).some((roles) => readRoles(roles).standby.length > 0);
    const numStandbyReplicas = Number(hasStandby);
    coordinator.settings = { ...settings, numStandbyReplicas, numWarmupReplicas: 0 };
    const names = Object.keys(targets);
    names.forEach((name, i) => {
      if (i === names.length - 1) this.targets = targets;
      this.join(name);
    });
    this.settle(...names);
    coordinator.settings = { ...settings, numStandbyReplicas };
    this.#journal.length = 0;
    return this;
  }

  /** Joins a member with the given report, and lets the group reconcile. */
  add(name: string, reports = '', fields: Partial<HeartbeatRequest> = {}): void {
    this.join(name, { with: { ...readReports(reports), ...fields } });
    this.settle(...this.names);
  }

  /** Sends a report, and lets the group reconcile. */
  report(name: string, reports: string): void {
    this.heartbeat(name, 'told', { with: readReports(reports) });
    this.settle(...this.names);
  }

  /** Advances time while all members send heartbeats without reports. */
  wait(ms: number): void {
    for (let leftMs = ms; leftMs > 0; leftMs -= 30_000) {
      this.coordinator.advance(Math.min(leftMs, 30_000));
      this.settle(...this.names);
    }
  }

  /** Makes the coordinator a gateway, which can measure changelogs. */
  enableMeasurements(): this {
    this.coordinator.changelogSizes = NOT_MEASURED;
    return this;
  }

  /**
   * Completes the requested measurement, and lets the group reconcile.
   *
   * @param blocked The partitions in which another producer has an open transaction.
   */
  measure(end: bigint | 'unknown', ageMs = 0, blocked: readonly number[] | 'pending' = []): void {
    const { coordinator } = this;
    if (coordinator.changelogQuery === undefined) throw new Error('No measurement was requested');
    const partitions = coordinator.changelogQuery.partitions.map(({ partition }) => partition);
    const byTopic = <T>(value: T) =>
      new Map([[CHANGELOG, new Map(partitions.map((partition) => [partition, value]))]]);
    const sizes: ChangelogSizes = {
      measuredAtMs: coordinator.nowMs - ageMs,
      byTopic: byTopic(end),
      endOffsets: end === 'unknown' ? new Map() : byTopic(end),
      ...(blocked === 'pending' && { areTransactionsPending: true }),
      openTransactions: (blocked === 'pending' ? [] : blocked).map((partition) => ({
        topic: CHANGELOG,
        partition,
        offset: 40n,
        highWatermark: 90_000n,
        producerId: 9n,
        sinceMs: 0,
      })),
    };
    coordinator.changelogSizes = sizes;
    coordinator.changelogQuery = undefined;
    this.settle(...this.names);
  }

  /** Each member's `active|standby|warmup` tasks. */
  tasks(): Record<string, string> {
    return Object.fromEntries(
      this.names.map((name) => [name, writeRoles(this.member(name).assigned)]),
    );
  }

  /** The heartbeat and task offset intervals in the member's last response. */
  intervalsOf(name: string): readonly (number | undefined)[] {
    const response = this.#responses.get(name);
    return [response?.heartbeatIntervalMs, response?.taskOffsetIntervalMs];
  }

  /** Returns the journal's lines about placement since the last call, without epochs. */
  takeJournal(): readonly string[] {
    return this.#journal
      .splice(0)
      .flatMap(
        (line) => /^(?:Warm-ups of epoch \d+: |(?=Tasks that))([^;]*)/.exec(line)?.[1] ?? [],
      );
  }
}
