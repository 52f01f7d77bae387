/** Runs the manual's commands for a real application, and counts that application's output. */

import { mkdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Finding } from '../../../src/admin/api/types.ts';
import { mainFile } from '../../support/headgate-process.ts';
import { oracleScript, projectRoot, run } from '../../support/oracle.ts';
import { type Application, EXACTLY_ONCE, type Options } from './application.ts';
import type { Scenario } from './scenarios.ts';

const COMMANDS = `set -e
headgate() {
  case $2 in
    reset-offsets | delete-internal-topics) "$NODE" "$MAIN" "$@" --bootstrap-server "$GATEWAY" ;;
    *) "$NODE" "$MAIN" "$@" --admin "$ADMIN" ;;
  esac
}
kafka-topics.sh() { bash "$ORACLE" tool org.apache.kafka.tools.TopicCommand "$@"; }
kafka-transactions.sh() { bash "$ORACLE" tool org.apache.kafka.tools.TransactionsCommand "$@"; }
`;

export type Guarantee = {
  readonly isExactlyOnce: boolean;
  /** Starts an instance that counts by key, and writes one output record for each input record. */
  start(name: string, options?: Options): Promise<void>;
};

export function underBothGuarantees(
  id: string,
  title: string,
  steps: (app: Application, guarantee: Guarantee) => Promise<void>,
): Scenario[] {
  return [false, true].map((isExactlyOnce) => ({
    id: `${id}-${isExactlyOnce ? 'eos' : 'alo'}`,
    title: `${title}, under ${isExactlyOnce ? 'exactly-once' : 'at-least-once'}`,
    async run(app) {
      const config = { 'statestore.cache.max.bytes': 0, ...(isExactlyOnce && EXACTLY_ONCE) };
      const start: Guarantee['start'] = (name, options = {}) =>
        app.start(name, { shape: 'keyed', ...options, config: { ...config, ...options.config } });
      await app.createTopics();
      await steps(app, { isExactlyOnce, start });
    },
  }));
}

/** Returns the only code block of the two guides that contains the text. */
export function blockWith(text: string): string {
  const blocks = ['troubleshooting', 'application-changes']
    .map((page) => readFileSync(join(projectRoot, `docs/${page}.md`), 'utf8'))
    .flatMap((page) => [...page.matchAll(/^ *```\w+\n(.*?)^ *```$/gms)])
    .map(([, block = '']) => block)
    .filter((block) => block.includes(text));
  const distinct = [...new Set(blocks)];
  expect(distinct, `the blocks with "${text}"`).to.have.length(1);
  return distinct.join('');
}

/** Runs commands with the application's names and these values in place of the manual's examples. */
export async function follow(
  { rig, id }: Application,
  commands: string,
  values: Readonly<Record<string, string>> = {},
): Promise<string> {
  const names = { '-in:2': '-in:0', 'partition 2': 'partition 0', orders: id, BROKER: rig.broker };
  const script = Object.entries({ ...values, ...names }).reduce(
    (text, [example, value]) => text.replaceAll(example, value),
    commands,
  );
  const cwd = join(rig.stateDir, `${id}-shell`);
  mkdirSync(cwd, { recursive: true });
  const programs = { NODE: process.execPath, MAIN: mainFile, ORACLE: oracleScript };
  const env = { ...programs, GATEWAY: rig.bootstrap, ADMIN: rig.admin };
  const options = { timeoutMs: 180_000, cwd, env };
  const { code, output } = await run('bash', ['-c', COMMANDS + script], options);
  expect(code, `${script}\n${output}`).to.equal(0);
  return output;
}

/** Writes records that each have their own key, so that the output shows which are repeated. */
export function produceRange(app: Application, from: number, to: number): Promise<void> {
  return app.produce(to - from, { from, keys: to });
}

export async function countOutput(
  app: Application,
  atLeast: number,
): Promise<{ records: number; keys: number }> {
  const fields = { topic: app.output, atLeast, brief: true, quietMs: 3_000, timeoutMs: 100_000 };
  const digest = await app.rig.client.call('digest', fields);
  const { records, keys } = digest as { records: number; keys: number };
  app.timings.push(`${records} output records with ${keys} keys`);
  return { records, keys };
}

export async function expectEachOnce(app: Application, count: number): Promise<void> {
  expect(await countOutput(app, count)).to.deep.equal({ records: count, keys: count });
}

export async function commits(app: Application, offset: number): Promise<void> {
  await app.lag(`a commit of offset ${offset}`, ({ tasks }) => {
    return tasks[0]?.partitions[0]?.committedOffset === offset;
  });
}

export async function stopLast(app: Application, name: string): Promise<void> {
  await app.close(name);
  await app.overview('an empty group', ({ state }) => state === 'Empty');
}

/** Returns the latest warning of each kind that appears within the period. */
export async function warningsWithin(app: Application, periodMs: number): Promise<Finding[]> {
  const warnings = new Map<string, Finding>();
  for (const endMs = Date.now() + periodMs; Date.now() < endMs; await sleep(2_000)) {
    const { diagnosis } = await app.overview('the diagnosis', () => true);
    for (const finding of diagnosis.findings)
      if (finding.severity !== 'info') warnings.set(finding.kind, finding);
  }
  for (const { kind, text, advice } of warnings.values())
    app.timings.push(`${kind}: ${text}. ${advice}`);
  return [...warnings.values()];
}
