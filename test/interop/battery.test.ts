import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { extended, IS_EXTENDED } from '../support/extended.ts';
import { RestartableGateway } from '../support/gateway/restartable-gateway.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { projectRoot, type RealBroker, run, startKafka } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';

/** Lowers the limits so that the battery can configure short heartbeats and sessions. */
const SHORT_TIMEOUTS = {
  'group.streams.min.heartbeat.interval.ms': 500,
  'group.streams.min.session.timeout.ms': 5000,
};

/**
 * Each case runs in front of the release for which it matters most. `classic-streams` needs both,
 * because they differ in the version of TxnOffsetCommit.
 */
const DEFAULT_CASES: Readonly<Record<string, readonly string[]>> = {
  '4.4.0': ['internal-topics', 'mixed-groups', 'classic-streams', 'transactions', 'upstream'],
  '3.9.2': [
    ...['missing-source', 'copartition-mismatch', 'shutdown-application', 'interactive-queries'],
    ...['admin-describe', 'mixed-clients', 'classic-streams', 'coordinator-restart'],
  ],
};
/** Recorded traces cover the protocol of these cases, which add how a real client reacts to it. */
const LONG_CASES = ['interactive-copies', 'static-members', 'session-timeout'];
const LONG_CASES_VERSION = '3.9.2';

const SELECTED = process.env['TEST_BATTERY']?.split(',');

function isExtendedCase(name: string, version: string): boolean {
  return SELECTED === undefined && DEFAULT_CASES[version]?.includes(name) !== true;
}

type BatteryResult = { name: string; passed: boolean; reason?: string };

for (const version of ['4.4.0', '3.9.2']) {
  describe(`real Kafka Streams applications through a gateway in front of Apache Kafka ${version}`, function () {
    this.timeout(1_500_000);
    const allCases = SELECTED ?? [
      ...(DEFAULT_CASES[version] ?? []),
      ...(version === LONG_CASES_VERSION ? LONG_CASES : []),
    ];
    const cases = allCases.filter((name) => IS_EXTENDED || !isExtendedCase(name, version));
    let kafka: RealBroker | undefined;
    let gateway: RestartableGateway | undefined;
    const folder = mkdtempSync(join(tmpdir(), 'headgate-battery-'));
    let results: BatteryResult[] = [];
    let output = '';

    before(async function () {
      requireKafka(this);
      kafka = await startKafka(version, { 'group.initial.rebalance.delay.ms': 0 });
      const settings = Object.entries(SHORT_TIMEOUTS).flatMap(([key, value]) => [
        '--set',
        `${key}=${value}`,
      ]);
      gateway = new RestartableGateway(
        join(folder, 'data'),
        ...['--upstream', kafka.address, ...settings],
      );
      const address = formatHostPort(await gateway.start());
      const file = join(folder, 'result.json');
      const args = ['--bootstrap', address, '--upstream', kafka.address, '--only', cases.join(',')];
      args.push('--restart-command', await gateway.restartCommand());
      const execution = await run(
        process.execPath,
        [
          join(projectRoot, 'test/oracle/battery.mjs'),
          ...args,
          '--jobs',
          '2',
          '--patience',
          '3',
          '--json',
          file,
        ],
        { timeoutMs: 1_400_000, onLine: (line) => console.log(`      ${line}`) },
      );
      output = execution.output;
      results = JSON.parse(readFileSync(file, 'utf8')).results;
    });

    after(async () => {
      gateway?.close();
      await HeadgateProcess.killAll('SIGTERM');
      await kafka?.stop();
      rmSync(folder, { recursive: true, force: true });
    });

    for (const name of allCases) {
      extended(
        () => {
          it(`${name} passes`, () => {
            const result = results.find((candidate) => candidate.name === name);
            expect(result, `no result for ${name}: ${output.slice(-2000)}`).to.not.equal(undefined);
            expect(result?.reason).to.equal(undefined);
            expect(result?.passed).to.equal(true);
          });
        },
        isExtendedCase(name, version),
      );
    }
  });
}
