// The cases of the published tables. Rows with the same workload share Kafka's groups.

const HEADGATE_GROUPS = 3;

type Row = {
  readonly scenario: string;
  readonly modifiers?: string;
  readonly drain?: true;
  /** Also measures Kafka with static members, which is its best setting for this row. */
  readonly staticKafka?: true;
};

const ROWS: readonly Row[] = [
  { scenario: 'surge', drain: true },
  { scenario: 'rolling-restart', drain: true, staticKafka: true },
  { scenario: 'rolling-restart', staticKafka: true },
  { scenario: 'rolling-restart', modifiers: '+standbys=1', staticKafka: true },
  { scenario: 'scale-in', drain: true },
  { scenario: 'scale-out' },
  { scenario: 'kill-during-scale-out' },
  { scenario: 'kill' },
];

function casesOf(rows: readonly Row[], variant: string, groups: number): string[] {
  return rows.flatMap(({ scenario, modifiers = '', drain, staticKafka }) => {
    const arm = (coordinator: string) => `${scenario}:${coordinator}${modifiers}${variant}`;
    const headgate = `${arm('headgate')}${drain ? '+drain=true' : ''}`;
    return [
      ...Array.from({ length: groups }, (_, index) => `${headgate}#${index + 1}`),
      arm('kafka-streams'),
      arm('kafka-classic'),
      ...(staticKafka && variant === '' ? [`${arm('kafka-streams')}+static=true`] : []),
    ];
  });
}

/** A drain has an absolute target, so the smaller suites compare only the other rows with Kafka. */
function variantCases(variant: string): string[] {
  const drains = ROWS.filter(({ drain }) => drain);
  const others = ROWS.filter(({ drain }) => !drain);
  return [
    ...casesOf(drains, variant, 1).filter((title) => title.includes(':headgate')),
    ...casesOf(others, variant, 1),
  ];
}

export const SUITES: Readonly<Record<string, readonly string[]>> = {
  headline: casesOf(ROWS, '', HEADGATE_GROUPS),
  parallel: casesOf(ROWS, '+threads=2+subtopologies=3', HEADGATE_GROUPS),
  'exactly-once': variantCases('+eos=true'),
  static: variantCases('+static=true'),
  memory: variantCases('+store=memory'),
};
