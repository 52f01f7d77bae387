/** Parses the Prometheus text format into values by series, such as `headgate_shards{state="active"}`. */
export function parseSamples(text: string): Record<string, number> {
  return Object.fromEntries(
    [...text.matchAll(/^(\w.*) (\S+)$/gm)].map(([, series, value]) => [series, Number(value)]),
  );
}

/** Lists the metrics that the text declares, including those without samples. */
export function metricNames(text: string): string[] {
  return text.match(/(?<=^# TYPE )\w+/gm) ?? [];
}
