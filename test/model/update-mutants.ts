import { importMutant } from './import-mutant.ts';

/** Removes one rule of topology updates by replacing an expression in `machines/topology/`. */
export type UpdateMutant = {
  readonly rule: string;
  readonly edit: readonly [file: string, from: string, to: string];
  readonly expectedFailure: RegExp;
};

/** The generated pairs and series of topologies must detect these. */
export const RULE_MUTANTS: readonly UpdateMutant[] = [
  {
    rule: 'the refusal of a shifted changelog',
    edit: ['conflicts', 'findShiftedChangelog(running, next) ??', ' '],
    expectedFailure: /Invariant C/,
  },
  {
    rule: 'the refusal of a dropped repartition topic',
    edit: ['conflicts', 'findDroppedRepartition(running, next) ??', ' '],
    expectedFailure: /Invariant A: .* is written, but not read/,
  },
  {
    rule: 'the refusal of a topic that changes its uses',
    edit: ['conflicts', 'findChangedUse(comparison) ??', ' '],
    expectedFailure: /Invariant [AB]/,
  },
  {
    rule: 'the refusal of a sink that nobody reads',
    edit: ['conflicts', 'findUnreadRepartition(comparison) ??', ' '],
    expectedFailure: /Invariant A: .* is written, but not read/,
  },
  {
    rule: 'the refusal of a change beside a pattern',
    edit: ['conflicts', 'id !== subtopologyId', 'false'],
    expectedFailure: /Invariant A: .* has two readers/,
  },
  {
    rule: 'the refusal of other partition counts',
    edit: ['guard-update', 'return reject(builder, update, problem.detail,', 'void ('],
    expectedFailure: /Invariant D/,
  },
  {
    rule: 'the comparison with every running topology',
    edit: ['guard-update', 'stored ?? current', 'current'],
    expectedFailure: /Invariant [ABC]/,
  },
  {
    rule: 'the refusal of a gain beside an unknown topology',
    edit: ['guard-update', 'findGain(current, next)', 'undefined'],
    expectedFailure: /Invariant [ABC]/,
  },
];

/** The generated deployments and the walks must both detect this. */
export const REPLACEMENT_MUTANT: UpdateMutant = {
  rule: 'the refusal of a replaced store',
  edit: ['state-risks', 'replacedChangelogs(former, next)))', '[]))'],
  expectedFailure: /a (replaced|shifted) store is adopted|replaces a store/,
};

/** The generated deployments must detect these. */
export const STATE_MUTANTS: readonly UpdateMutant[] = [
  REPLACEMENT_MUTANT,
  {
    rule: 'the topics of the last refusal',
    edit: ['guard-state', 'faults.flatMap(({ topics }) => topics)', '[]'],
    expectedFailure: /an accepted rename is refused/,
  },
  {
    rule: 'the refusal of a dropped repartition topic in an empty group',
    edit: ['state-risks', 'droppedRepartitionTopics(old, next)', '[]'],
    expectedFailure: /a dropped repartition topic is adopted/,
  },
  {
    rule: 'the refusal of a store with other inputs',
    edit: ['state-risks', '!keepsInputs(from, to)', 'false'],
    expectedFailure: /a store with other inputs is adopted/,
  },
  {
    rule: 'the refusal of a store beside an added or removed one',
    edit: [
      'state-risks',
      'removed.has(stemIn(from, name)) || added.has(stemIn(to, name))',
      'false',
    ],
    expectedFailure: /a store beside an added or removed one is adopted/,
  },
  {
    rule: 'the stored previous topology',
    edit: ['stored-topologies', 'previousTopology(builder, value)', 'undefined'],
    expectedFailure: /a return is refused/,
  },
];

/** The walks of generated rollouts must detect these. */
export const RETURN_MUTANTS: readonly UpdateMutant[] = [
  {
    rule: 'the stored topologies of stale members',
    edit: ['stored-topologies', 'OTHER_TOPOLOGIES_MAX = 4', 'OTHER_TOPOLOGIES_MAX = 0'],
    expectedFailure: /has not returned/,
  },
  {
    rule: 'the return to the highest epoch',
    edit: ['topology-return', 'Math.max(max, epoch)', '(max < 0 ? epoch : Math.min(max, epoch))'],
    expectedFailure: /above the group's|has not returned/,
  },
  {
    rule: 'the search for the patterns of the earlier topology',
    edit: ['topology-return', 'searchForReturn(builder, earlier);', ' '],
    expectedFailure: /has not returned/,
  },
  {
    rule: 'the discarding of what is cached by epoch',
    edit: ['topology-return', 'discardDerivedState(builder);', ' '],
    expectedFailure: /which its topology lacks|Quiescent/,
  },
];

/** Imports a private copy of a module, whose coordinator lacks the mutant's rule. */
export function importMutated<T>(
  path: string,
  { edit: [file, from, to] }: UpdateMutant,
): Promise<T> {
  return importMutant(path, [`topology/${file}`, from, to]);
}
