/** Deploys generated versions in a group that guards its state, by rolling updates and full stops. */

import type { HeartbeatResponse } from '../../../machines/state/commands.ts';
import { GuardedGroup } from '../machines/guarded-group.ts';
import { SeededRandom } from '../seeded-random.ts';
import { type Accident, findAccidents } from './accidents.ts';
import { deriveVersion, describeVersion, type Version } from './application.ts';
import { misfitsOf } from './harms.ts';
import { UpdatedGroup } from './play-updates.ts';
import { VersionGenerator } from './version-generator.ts';

type SafeChange = 'an unchanged application' | 'an accepted rename' | 'a return';

const DEPLOYMENTS = 12;
/** The rules for members of two versions refuse more than accidents, and `play-updates.ts` checks them. */
const CONFLICT = /while other members run/;

/** A group whose joins all have a gateway's evidence. */
class DeployedGroup extends GuardedGroup {
  constructor() {
    super();
    const { coordinator } = this;
    const setTopic = coordinator.setTopic.bind(coordinator);
    coordinator.setTopic = (name, partitionCount) => {
      this.ids.set(name, this.ids.get(name) ?? `${this.ids.size}-`.padEnd(22, 'A'));
      setTopic(name, partitionCount);
    };
  }

  override join(
    ...[name, options]: Parameters<GuardedGroup['join']>
  ): HeartbeatResponse | undefined {
    return super.join(name, { with: { ...options?.with, evidence: this.evidence() } });
  }
}

/**
 * Returns what the series has shown, such as `a shifted store is refused in an empty group`.
 *
 * @throws Error with the history of the first accident that is adopted, or safe change that is refused.
 */
export function checkDeployments(seed: number): readonly string[] {
  const random = new SeededRandom(seed);
  const generator = new VersionGenerator(random, { swapsLogic: true });
  const fixture = new DeployedGroup();
  let current = generator.first();
  let previous: Version | undefined;
  const group = new UpdatedGroup(current, fixture);
  fixture.commit('in');
  const shown: string[] = [];
  for (let index = 1; index <= DEPLOYMENTS; index++) {
    group.settle();
    const isRolling = group.running.size > 0 && random.below(2) === 0;
    // An application without the Java library always has epoch 0.
    const epoch = isRolling
      ? group.epoch + 1
      : ([0, group.epoch, group.epoch + 1][random.below(3)] ?? 0);
    const choice = random.below(8);
    const renamed = choice === 0 ? generator.renameStore(current, epoch) : undefined;
    const earlier = choice === 1 ? current : choice === 2 ? previous : undefined;
    const next =
      renamed ??
      (earlier ? deriveVersion(earlier.application, epoch) : generator.next(current, epoch));
    const hasReaders = next.application.resources.every(({ kind }) => kind !== 'UNREAD');
    if (!hasReaders || misfitsOf(next.topology, group.topics).length > 0) continue;
    const safe = renamed ? 'an accepted rename' : findSafeChange(next, current, previous);
    const accidents = safe === undefined ? findAccidents(current, next) : [];

    const members = [...group.running.keys()];
    if (!isRolling) {
      for (const name of members) group.stop(name);
      fixture.stop();
    }
    if (random.below(4) === 0) group.failOver(false);
    if (renamed !== undefined) {
      const { outcome, history } = group.update(`m${index}`, next, false);
      if (outcome !== 'refused')
        throw new Error([`Seed ${seed}: a replaced store is ${outcome}`, ...history].join('\n'));
      fixture.acceptLoss();
    }
    const { outcome, history } = group.update(`m${index}`, next, random.below(2) > 0);
    const place = isRolling ? 'a running group' : 'an empty group';
    const isAdopted = outcome === 'adopted';
    const isConflict = mayConflict(safe, next) && CONFLICT.test(history.at(-1) ?? '');
    const expected: readonly (SafeChange | Accident)[] = safe && !isConflict ? [safe] : accidents;
    if (expected.length > 0 && isAdopted !== (safe !== undefined))
      throw new Error(
        [`Seed ${seed}: ${expected} is ${outcome} in ${place}`, ...history].join('\n'),
      );
    // An accident shows that its own rule works only if it comes alone.
    if (expected.length === 1) shown.push(`${expected} is ${outcome} in ${place}`);
    if (!isAdopted) continue;

    for (const name of isRolling ? members : []) group.stop(name);
    if (shapeOf(next) !== shapeOf(current)) previous = current;
    current = next;
  }
  return shown;
}

function findSafeChange(
  next: Version,
  current: Version,
  previous?: Version,
): SafeChange | undefined {
  if (shapeOf(next) === shapeOf(current)) return 'an unchanged application';
  return previous && shapeOf(next) === shapeOf(previous) ? 'a return' : undefined;
}

function mayConflict(change: SafeChange | undefined, { application }: Version): boolean {
  const hasPattern = application.stages.some(({ patterns }) => patterns.length > 0);
  return change === 'a return' || (change === 'an accepted rename' && hasPattern);
}

/** Describes a topology without its epoch, and regardless of the order of its topics. */
function shapeOf(version: Version): string {
  const parts = describeVersion(version)
    .replace(/^epoch \d+ is /, '')
    .split(' | ');
  return parts.map((part) => part.split(' ').sort()).join(' | ');
}
