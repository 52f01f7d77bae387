/** One sample in the form that prom-client's registry expects. */
type Sample = {
  readonly metricName: string;
  readonly labels: Readonly<Record<string, string | number>>;
  readonly value: number;
};

type Family = { readonly help: string; readonly labelName?: string };

/** The buckets' upper bounds. The last matches the one-minute cap of Kafka's histograms. */
const BOUNDS_SECONDS = [
  0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1,
  2.5, 5, 10, 30, 60,
];

/**
 * A duration histogram for the request path. An observation is a short linear search and two
 * additions, over ten times cheaper than in prom-client. It can be added to a prom-client registry.
 */
export class SecondsHistogram {
  readonly name: string;
  readonly help: string;
  readonly type = 'histogram';
  readonly aggregator = 'sum';
  private readonly labelName: string | undefined;
  private readonly series = new Map<string, SecondsSeries>();

  /** @param name must end in `_seconds`. */
  constructor(name: string, { help, labelName }: Family) {
    this.name = name;
    this.help = help;
    this.labelName = labelName;
  }

  /** Returns the series for a label value from a closed set. Hot paths should cache the result. */
  labelled(value = ''): SecondsSeries {
    const existing = this.series.get(value);
    if (existing !== undefined) return existing;
    const created = new SecondsSeries();
    this.series.set(value, created);
    return created;
  }

  /** Called by prom-client on each scrape. */
  async get() {
    const { name, help, type, aggregator } = this;
    return { name, help, type, aggregator, values: [...this.samples()] };
  }

  private *samples(): Iterable<Sample> {
    for (const [value, series] of this.series) {
      const labels = this.labelName === undefined ? {} : { [this.labelName]: value };
      let cumulative = 0;
      for (const [index, bound] of [...BOUNDS_SECONDS, '+Inf'].entries()) {
        cumulative += series.counts[index] ?? 0;
        const metricName = `${this.name}_bucket`;
        yield { metricName, labels: { ...labels, le: bound }, value: cumulative };
      }
      yield { metricName: `${this.name}_sum`, labels, value: series.sumMs / 1_000 };
      yield { metricName: `${this.name}_count`, labels, value: cumulative };
    }
  }
}

/** The observations of one series. */
export class SecondsSeries {
  /** The non-cumulative count of each bucket. The last element is the `+Inf` bucket. */
  readonly counts = new Float64Array(BOUNDS_SECONDS.length + 1);
  sumMs = 0;

  observeMs(ms: number): void {
    const seconds = ms / 1_000;
    let index = 0;
    while (index < BOUNDS_SECONDS.length && seconds > (BOUNDS_SECONDS[index] ?? 0)) index++;
    this.counts[index] = (this.counts[index] ?? 0) + 1;
    this.sumMs += ms;
  }
}
