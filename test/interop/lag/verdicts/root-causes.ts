/** The faults of an instance, a login or the cluster, whose symptoms must not hide them. */

import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Finding, FindingKind } from '../../../../src/admin/api/types.ts';
import { becomesFirst, describeFindings, staysFirst } from './first-finding.ts';
import { HOLD_MS, PASSWORD, type VerdictResult, type VerdictRun } from './verdict-run.ts';

const CRASH = { afterMs: 20_000, restartMs: 10_000 };
/** Longer than a session, and than two rounds of the crash loop. */
const LASTS_MS = 75_000;
/** The default acceptable recovery lag. */
const RECOVERY_LAG = 10_000;
const BLAME: readonly FindingKind[] = [
  'silentMember',
  'disconnectedProcess',
  'failingInstance',
  'repeatedRejoin',
  'rebalanceStorm',
  'loginRejected',
];

export function playRootCause(run: VerdictRun): Promise<VerdictResult> {
  switch (run.case.event) {
    case 'crashingInstance':
    case 'unopenableStore':
      return playFailingInstance(run);
    case 'rejectedPassword':
      return playRejectedPassword(run);
    default:
      return playOutage(run);
  }
}

async function playFailingInstance(run: VerdictRun): Promise<VerdictResult> {
  const { event, mode } = run.case;
  const isCause = ({ kind, text }: Finding) =>
    (kind === 'failingInstance' || (mode === 'classic' && kind === 'rebalanceStorm')) &&
    text.includes(`${run.app.id}-b`);
  const stopInstance = await (event === 'crashingInstance' ? crashRepeatedly : breakStore)(run);
  const result = await becomesFirst(run, isCause);
  await staysFirst(run, isCause, LASTS_MS);
  await run.recover(async () => {
    await stopInstance();
    await run.start({}, 'b');
    // A rebalance storm is counted over ten minutes.
    if (mode === 'classic') await run.environment.passTenMinutes();
  });
  return result;
}

/** Kills the JVM of instance b, which keeps its disk. Resolves at the first crash. */
async function crashRepeatedly(run: VerdictRun): Promise<() => Promise<void>> {
  const { rig } = run.app;
  let isBroken = true;
  const crash = async () => {
    const jvm = rig.addClient();
    await sleep(CRASH.restartMs);
    await run.start({}, 'b', jvm);
    await sleep(CRASH.afterMs);
    await jvm.kill();
  };
  if (run.case.mode !== 'classic') {
    const set = { 'streams.num.standby.replicas': '1' };
    await run.call('setGroupConfig', { bootstrap: rig.bootstrap, group: run.app.id, set });
  }
  await crash();
  const loop = (async () => {
    while (isBroken) await crash();
  })();
  loop.catch(() => {});
  run.stopEvent = () => {
    isBroken = false;
    return loop;
  };
  return run.stopEvent;
}

/** Resolves when the first thread of instance b has failed. */
async function breakStore(run: VerdictRun): Promise<() => Promise<void>> {
  await run.until('state that needs a warm-up', async () => {
    const topic = `${run.app.id}-counts-changelog`;
    return Math.min(...((await run.call('endOffsets', { topic })) as number[])) > RECOVERY_LAG;
  });
  await run.start({ config: { 'rocksdb.config.setter': 'UnopenableStore' } }, 'b');
  await run.until('a failed thread', () => run.exceptions(/Cannot open the store/) > 0);
  return () => run.app.close('b');
}

async function playRejectedPassword(run: VerdictRun): Promise<VerdictResult> {
  const { app, environment } = run;
  const isCause = ({ kind }: Finding) => kind === 'loginRejected';
  await environment.setPassword(app.id, 'changed');
  const result = await becomesFirst(run, isCause);
  // The advice about a stopped application appears once its records are overdue.
  const seen = await staysFirst(run, isCause, LASTS_MS + HOLD_MS);
  const failure = new RegExp(`${app.id}-a.*failed authentication`);
  expect(
    app.rig.client.log.filter((line) => failure.test(line)),
    'failed logins',
  ).not.to.be.empty;
  for (const { advice } of seen)
    expect(advice ?? '').not.to.match(/deserializ|\ba (bad )?record\b/i);
  await run.recover(async () => {
    await app.close('a');
    await environment.setPassword(app.id, PASSWORD);
    await run.start();
  });
  return result;
}

async function playOutage(run: VerdictRun): Promise<VerdictResult> {
  const isCause = ({ kind }: Finding) => kind === 'brokersUnreachable';
  const expectNoBlame = (findings: readonly Finding[], when: string) => {
    const blame = describeFindings(findings.filter(({ kind }) => BLAME.includes(kind)));
    if (blame !== '') expect.fail(`The application is blamed ${when}: ${blame}`);
  };
  await run.environment.killBroker();
  const result = await becomesFirst(run, isCause);
  expectNoBlame(await staysFirst(run, isCause, 2 * HOLD_MS), 'during the outage');
  await run.environment.restartBroker();
  const endMs = Date.now() + LASTS_MS;
  const [, endOffset = 0] = (await run.call('endOffsets', {})) as number[];
  await run.until('a commit after the outage', async () => {
    const warnings = await run.warnings();
    expectNoBlame(warnings, 'after the outage');
    return Date.now() > endMs && warnings.length === 0 && (await run.committed()) > endOffset;
  });
  return result;
}
