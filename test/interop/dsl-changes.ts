/** Everyday changes to the applications of `DslCatalogue.java`, and what becomes of each as an update. */

export type Base = 'copy' | 'count' | 'windows';
/**
 * `same` needs no new epoch, and `rolls` rolls out. `stops` needs a full stop, in which any dropped
 * repartition topic is read to its end, and `refused` does not run even then.
 */
export type Outcome = 'same' | 'rolls' | 'stops' | 'refused';
/** The outcome of a change, and that of its reverse if it is another. */
export type Outcomes = Outcome | `${Outcome}, back ${Outcome}`;
/** The options of `DslCatalogue.java` and `StreamsApp.java` that make up a version. */
export type Version = Readonly<Record<string, unknown>>;
type ByBase = Readonly<Partial<Record<Base, Outcomes>>>;

export type DslChange = {
  readonly title: string;
  /** By default, the base without edits. */
  readonly from?: Version;
  readonly to: Version;
  /** The bases that the change fits, if they name their stores and repartition topics. */
  readonly named: ByBase;
  /** The same, if Kafka Streams generates those names. */
  readonly generated: ByBase;
};

const edits = (...edits: string[]): Version => ({ edits });
const optimized = (...edits: string[]): Version => ({
  edits,
  config: { 'topology.optimization': 'all' },
});
const repartitioned = (partitions: number): Version => ({ edits: ['repartition'], partitions });
const generatedName = (operator: string, index: number): string =>
  `KSTREAM-${operator}-${String(index).padStart(10, '0')}`;

const all = (outcomes: Outcomes): ByBase => ({ copy: outcomes, ...stateful(outcomes) });
const stateful = (outcomes: Outcomes): ByBase => ({ count: outcomes, windows: outcomes });
const always = (byBase: ByBase) => ({ named: byBase, generated: byBase });
/** An operator before the stateful ones shifts their generated names. */
const shifts = (outcomes: Outcomes) => ({
  named: all(outcomes),
  generated: { copy: outcomes, ...stateful('refused') },
});
/** Stale members would keep writing to a repartition topic that the reverse no longer reads. */
const ONE_WAY = 'rolls, back stops';

export const DSL_CHANGES: readonly DslChange[] = [
  { title: 'a filter after the source', to: edits('filter'), ...shifts('same') },
  { title: 'a mapValues before the sink', to: edits('map'), ...always(all('same')) },
  { title: 'a branch before the sink', to: edits('branch'), ...always(all('same')) },
  { title: 'a sink, added last', to: edits('sink'), ...always(all('same')) },
  { title: 'a sink, added first', to: edits('first-sink'), ...shifts('same') },
  { title: 'a named store, added last', to: edits('store'), ...always(all('rolls')) },
  { title: 'a named store, added first', to: edits('first-store'), ...shifts('rolls') },
  {
    title: 'an unnamed count, inserted first',
    to: edits('first-count'),
    named: all('rolls'),
    generated: { copy: 'rolls', ...stateful('refused') },
  },
  { title: 'a last pipeline that copies', to: edits('appended-copy'), ...always(all('rolls')) },
  {
    title: 'a last pipeline that counts',
    to: edits('appended'),
    named: all('rolls'),
    generated: { copy: 'rolls', ...stateful('rolls') },
  },
  {
    title: 'two aggregations by a new key, added last',
    to: edits('two-groupings'),
    named: all(ONE_WAY),
    generated: { copy: ONE_WAY, ...stateful(ONE_WAY) },
  },
  { title: 'a first pipeline', to: edits('prepended'), ...shifts('stops') },
  { title: 'a global table, declared first', to: edits('first-global'), ...shifts('stops') },
  { title: 'a global table, joined last', to: edits('global-join'), ...always(all('same')) },
  {
    // The subtopology of the windows keeps the other input of its join.
    title: 'another input topic',
    to: edits('other-input'),
    named: all('rolls'),
    generated: { copy: 'rolls', count: 'refused', windows: 'rolls' },
  },
  { title: 'a merged input', to: edits('merge'), ...shifts('rolls') },
  { title: 'a table join by the same key', to: edits('lookup'), ...shifts('rolls') },
  {
    title: 'a table join behind a repartition topic',
    to: edits('table-join'),
    ...always(all(ONE_WAY)),
  },
  {
    title: 'that table join replaced by a global table',
    from: edits('table-join'),
    to: edits('global-join'),
    ...always(all('stops, back rolls')),
  },
  { title: 'a foreign-key join', to: edits('foreign-key-join'), ...always(all(ONE_WAY)) },
  { title: 'a join made a leftJoin', to: edits('left-join'), ...always({ windows: 'refused' }) },
  // The window's size is part of its changelog's retention.ms.
  { title: 'a longer window', to: edits('longer-window'), ...always({ windows: 'rolls' }) },
  { title: 'a suppress', to: edits('suppress'), ...always(stateful('rolls')) },
  {
    title: 'a count made a reduce',
    to: edits('reduce'),
    named: { count: 'same' },
    generated: { count: 'refused' },
  },
  { title: 'a store moved into memory', to: edits('in-memory'), ...always(stateful('same')) },
  { title: 'a store without its changelog', to: edits('unlogged'), ...always(stateful('rolls')) },
  { title: 'a changelog setting', to: edits('changelog-config'), ...always(stateful('rolls')) },
  {
    // An unnamed repartition topic takes the name of the store behind it.
    title: "a store's first name",
    to: { storeName: 'counts' },
    named: {},
    generated: { count: 'refused', windows: 'refused' },
  },
  {
    title: 'a repartition after the source',
    to: edits('repartition'),
    named: { copy: ONE_WAY, ...stateful('stops') },
    generated: { copy: ONE_WAY, ...stateful('refused') },
  },
  {
    title: "a repartition topic's present partition count, made explicit",
    from: edits('repartition'),
    to: repartitioned(4),
    ...always(all('rolls')),
  },
  {
    title: 'another partition count for a repartition topic',
    from: repartitioned(4),
    to: repartitioned(8),
    ...always({ copy: 'refused', count: 'refused' }),
  },
  { title: 'optimization that finds nothing to do', to: optimized(), ...always(all('same')) },
  {
    // Kafka Streams then lists the source topic as the changelog too.
    title: "optimization that reuses a table's source topic as its changelog",
    from: edits('lookup'),
    to: optimized('lookup'),
    ...always(all('rolls, back refused')),
  },
  {
    title: 'optimization that merges two repartition topics',
    from: edits('two-groupings'),
    to: optimized('two-groupings'),
    named: all('stops'),
    generated: all('refused'),
  },
  {
    title: 'a filter, with the former name for the store',
    to: { edits: ['filter'], storeName: generatedName('AGGREGATE-STATE-STORE', 3) },
    named: {},
    generated: { count: 'same' },
  },
  {
    title: 'a filter, with the former name for the repartition topic',
    from: edits('repartition'),
    to: { edits: ['filter', 'repartition'], repartitionName: generatedName('REPARTITION', 2) },
    named: {},
    generated: { copy: 'same' },
  },
  {
    title: 'a merged input, with the former names for the stores of the join and the count',
    to: {
      edits: ['merge'],
      storeName: generatedName('AGGREGATE-STATE-STORE', 10),
      joinStoreNames: [generatedName('JOINTHIS', 5), generatedName('JOINOTHER', 6)].map(
        (name) => `${name}-store`,
      ),
    },
    named: {},
    generated: { windows: 'rolls' },
  },
];
