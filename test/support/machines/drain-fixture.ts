import { decideDrain, decideUndrain } from '../../../machines/drain/drain.ts';
import type { DrainOutcome, DrainProgress } from '../../../machines/model/drain.ts';
import type { Group } from '../../../machines/model/group.ts';
import { textOf } from '../../../machines/model/member-steps.ts';
import type { GroupSettings } from '../../../machines/model/settings.ts';
import { drainingProcesses } from '../../../machines/state/draining.ts';
import { drainProgress } from './drain-progress.ts';
import { GroupFixture } from './group-fixture.ts';
import { GROUP_ID, type Outcome } from './in-memory-coordinator.ts';
import { writeTasks } from './task-notation.ts';

type RequestOutcome = Pick<Outcome, 'records' | 'because'> & { readonly outcome: DrainOutcome };

/** A group whose processes can be drained. By default, member `A` runs in process `pA`. */
export class DrainFixture extends GroupFixture {
  constructor(
    options: ConstructorParameters<typeof GroupFixture>[0] & {
      readonly settings?: Partial<GroupSettings>;
    } = {},
  ) {
    super(options);
    this.coordinator.settings = { ...this.coordinator.settings, ...options.settings };
  }

  get group(): Group {
    const { group } = this.coordinator.entry;
    if (group === undefined) throw new Error('The group does not exist');
    return group;
  }

  get draining(): readonly string[] {
    return [...drainingProcesses(this.group, this.coordinator.behaviour)].sort();
  }

  get marked(): readonly string[] {
    return [...this.group.drainMarks.keys()].sort();
  }

  /** Joins the members, and runs until each has its target. */
  start(...names: readonly string[]): this {
    for (const name of names) this.join(name);
    return this.run(...names);
  }

  /** Runs until nothing changes, with every replica caught up. */
  run(...names: readonly string[]): this {
    return this.runWithLag(0, ...names);
  }

  runWithLag(lag: number, ...names: readonly string[]): this {
    for (let idleRounds = 0, round = 0; idleRounds < 5; round++) {
      if (round > 200) throw new Error('The group did not converge in 200 rounds');
      const { length } = this.coordinator.log;
      this.coordinator.advance(10);
      for (const name of names)
        this.heartbeat(name, 'told', { with: this.member(name).offsetReport(lag) });
      idleRounds = this.coordinator.log.length === length ? idleRounds + 1 : 0;
    }
    return this;
  }

  drain(...processIds: readonly string[]): RequestOutcome {
    return this.#request(decideDrain, processIds);
  }

  /** Asks for a drain as the process's own heartbeats do. */
  stop(processId: string): RequestOutcome {
    return this.#request(decideDrain, [processId], true);
  }

  undrain(...processIds: readonly string[]): RequestOutcome {
    return this.#request(decideUndrain, processIds);
  }

  progress(processId: string, activeOnly = false): DrainProgress['processes'][number] {
    const { group, coordinator } = this;
    const snapshot = { group, transient: coordinator.entry.transient };
    const query = { processIds: [processId], activeOnly };
    const [progress] = drainProgress(snapshot, query, coordinator.context()).processes;
    if (progress === undefined) throw new Error(`No progress was reported for ${processId}`);
    return progress;
  }

  activeOf(name: string): string {
    return writeTasks(this.group.members.get(name)?.assigned.active ?? []);
  }

  #request(
    decide: typeof decideDrain,
    processIds: readonly string[],
    isStopping = false,
  ): RequestOutcome {
    const { coordinator } = this;
    const selectors = processIds.map((value) => ({ kind: 'processId', value }) as const);
    const request = { groupId: GROUP_ID, selectors, isStopping };
    const decision = decide(coordinator.existingEntry, request, coordinator.context());
    const { reply, records } = decision;
    const because = decision.because.map(textOf);
    if (reply.kind !== 'response') throw new Error('A drain request is never deferred');
    coordinator.execute(decision);
    if (reply.value.kind === 'refused') return { outcome: reply.value, records, because };
    const snapshot = { group: this.group, transient: coordinator.entry.transient };
    const outcome = drainProgress(snapshot, reply.value, coordinator.context());
    return { outcome, records, because };
  }
}
