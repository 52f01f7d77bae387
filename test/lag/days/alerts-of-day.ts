import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { projectRoot } from '../../support/oracle.ts';
import type { MonitoredCluster } from './monitored-cluster.ts';

export type FiredAlert = { name: string; group: string | undefined; minute: number };

const RULES = join(projectRoot, 'docs/monitoring/alerts.yml');

/** Runs the cluster, scrapes it once a minute, and returns the series in promtool's notation. */
export async function scrapeDay(
  cluster: MonitoredCluster,
  minutes: number,
  eachMinute: (minute: number) => Promise<void>,
): Promise<object[]> {
  const used = new Set(readFileSync(RULES, 'utf8').match(/\bheadgate_\w+/g));
  const sample = new RegExp(`^(${[...used].join('|')})(?:\\{(.*)\\})? (.+)$`, 'gm');
  const series = new Map<string, string[]>();
  const instances = new Set();
  for (let minute = 0; minute < minutes; minute++) {
    await eachMinute(minute);
    // A restarted Headgate is another target, as on Kubernetes.
    const target = `job="headgate",instance="${instances.add(cluster.metrics).size}"`;
    const text = await cluster.finish(cluster.metrics.text());
    for (const [, name, labels = '', value = ''] of text.matchAll(sample)) {
      const id = `${name}{${target},${labels}}`;
      const values = series.get(id) ?? Array(minutes + 1).fill('_');
      values.splice(minute, 2, value, 'stale');
      series.set(id, values);
    }
    await cluster.run(60);
  }
  return [...series].map(([id, values]) => ({ series: id, values: values.join(' ') }));
}

/** Returns when each alert of the shipped rules first fired. */
export async function alertsOfDay(
  minutes: number,
  inputSeries: readonly object[],
): Promise<FiredAlert[]> {
  const folder = mkdtempSync(join(tmpdir(), 'headgate-'));
  try {
    const write = (name: string, content: object) => {
      writeFileSync(join(folder, name), JSON.stringify(content));
      return join(folder, name);
    };
    const rule = { record: 'fired', expr: 'fired or timestamp(ALERTS{alertstate="firing"})' };
    const query = {
      expr: 'min by (alertname, group) (fired) / 60',
      eval_time: `${minutes - 1}m`,
    };
    const file = write('day.json', {
      rule_files: [RULES, write('fired.json', { groups: [{ name: 'fired', rules: [rule] }] })],
      group_eval_order: ['headgate', 'fired'],
      tests: [{ interval: '1m', input_series: inputSeries, promql_expr_test: [query] }],
    });
    // promtool prints the result of a query only if it is unexpected, so the test expects none.
    const run = await promisify(execFile)('promtool', ['test', 'rules', file]).catch(
      (error) => error,
    );
    const output = `${run.stdout}${run.stderr}`;
    const alerts = Array.from(
      output.matchAll(/\{alertname="(\w+)"(?:, group="(.+?)")?\} ([\d.E+]+)/g),
      ([, name = '', group, minute]) => ({ name, group, minute: Number(minute) }),
    );
    if (run instanceof Error && alerts.length === 0)
      throw new Error(`promtool failed: ${output}`, { cause: run });
    return alerts;
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
