/** Measures how long tasks wait when a zone or a node is lost. See README.md. */

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { libraryJar } from '../../../test/support/direct/java-library.ts';
import { haproxySkipReason } from '../../../test/support/ha/haproxy.ts';
import { oracleSkipReason } from '../../../test/support/oracle.ts';
import {
  choiceOption,
  countOption,
  flagOption,
  runBench,
  secondsOption,
  textListOption,
  textOption,
} from '../../lib/command-line.ts';
import { describeMachine } from '../../lib/output.ts';
import { parseArm } from './arm.ts';
import { Deployment, LOSSES } from './deployment.ts';
import { logProgress, observeLoss } from './observe-loss.ts';
import { formatTable, tableOf, violationsOf } from './report.ts';

const DEFAULT_ARMS = [
  'kafka+short',
  'gateway',
  'gateway+owner',
  'direct+short',
  'direct+short+owner',
];
/** Kafka with its default timeouts is the baseline of no ratio, so it runs as one group to save CPU. */
const DEFAULT_TIMEOUTS_ARM = 'kafka';
const options = {
  lose: choiceOption(LOSSES, 'zone', 'what freezes'),
  arms: textListOption('the set-ups to compare', 'comma-separated arms'),
  groups: countOption(3, 'groups for each arm', 9),
  'session-ms': countOption(undefined, 'ha.session.timeout.ms', 300_000, 6_000),
  sasl: flagOption('use SASL and ACLs'),
  cap: secondsOption(80, 'the longest observation'),
  keep: textOption('where to save the results, journals and logs', 'a directory'),
};
const notes = `The default arms are ${DEFAULT_ARMS.join()},
and one group of ${DEFAULT_TIMEOUTS_ARM}.
bench/availability/zones/README.md explains the arms and the figures.
`;

await runBench('dist/bench/availability/zones/run.js', { options, notes }, async (flags) => {
  const { lose, keep } = flags;
  const arms = (flags.arms ?? DEFAULT_ARMS).map(parseArm);
  const missingTool = oracleSkipReason() ?? haproxySkipReason();
  if (missingTool !== undefined) throw new Error(`Cannot run the benchmark: ${missingTool}`);
  if (keep !== undefined) mkdirSync(keep, { recursive: true });
  const save = (file: string, text: string): void => {
    if (keep !== undefined) writeFileSync(join(keep, file), `${text}\n`);
  };
  // Build the Java library now, so that the build does not compete with the brokers for CPU.
  libraryJar();
  const interruption = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'])
    process.on(signal, () => interruption.abort());

  const deployment = new Deployment(lose, flags['session-ms']);
  try {
    logProgress('Starting the brokers');
    await deployment.startKafka(flags.sasl);
    const groups = Array.from({ length: flags.groups }, () => arms).flat();
    if (flags.arms === undefined) groups.push(parseArm(DEFAULT_TIMEOUTS_ARM));
    const observation = await observeLoss(
      deployment,
      groups,
      flags.cap * 1_000,
      interruption.signal,
    );
    const { lostAtMs, endMs, floor, results, flaws } = observation;
    save('result.json', JSON.stringify({ flags, ...observation }, null, 1));
    const observedS = Math.round((endMs - lostAtMs) / 1_000);
    console.log(
      `Lost a ${lose} at ${new Date(lostAtMs).toISOString()}, and observed for ${observedS} s`,
    );
    console.log(`${describeMachine()}\n${formatTable(tableOf(floor, results))}`);
    const failures = [...flaws, ...results.flatMap(violationsOf)];
    if (failures.length > 0) throw new Error(failures.join('\n'));
  } finally {
    await deployment.stop();
    for (const [name, { log }] of deployment.logs) save(`${name}.log`, log.join('\n'));
  }
});
