/** Compares the CPU that starting a fleet takes with the last release, in alternating rounds. */

import { join } from 'node:path';
import { formatHostPort } from '../../src/lib/host-port.ts';
import { releasedMainFile } from '../../test/support/released-build.ts';
import { inTemporaryFolder } from '../../test/support/temporary-folder.ts';
import { countOption, flagOption, JSON_OPTION, runBench } from '../lib/command-line.ts';
import { printResults } from '../lib/output.ts';
import { LONG_SESSIONS, withDefaultServer } from '../lib/server-process.ts';
import { runWorkload } from './compare/coordinators.ts';
import { fleetStart, javaStart, NO_INITIAL_DELAY } from './compare/rows.ts';

const options = {
  groups: countOption(100, 'groups of 100 members', 1_000),
  pairs: countOption(5, 'pairs of rounds, after one that is discarded', 100),
  stateful: flagOption(
    'start the Java members of row 6 of bench:compare, instead of those of row 5',
  ),
  json: JSON_OPTION,
};
const notes = `Both servers are standalone. The ratio divides this build's median by that of the last release.
It needs an idle Linux machine, because single pairs differ by far more than the target.`;

await runBench('fleet-start', { options, notes }, async ({ groups, pairs, stateful, json }) => {
  const members = 100 * groups;
  const flags = stateful ? javaStart(members, groups) : fleetStart(members);
  const workload = { mode: 'join', warmupRounds: 1, rounds: pairs, flags } as const;
  const settings = [...LONG_SESSIONS, ...(stateful ? [] : [NO_INITIAL_DELAY])];
  const withTarget = <T>(
    main: string | undefined,
    work: (target: string) => Promise<T>,
  ): Promise<T> =>
    withDefaultServer(
      settings,
      ({ pid }, address) => work(`${formatHostPort(address)},${pid}`),
      undefined,
      main,
    );
  const released = await releasedMainFile();
  const quantiles = await inTemporaryFolder((folder) =>
    withTarget(released, (a) =>
      withTarget(undefined, (b) =>
        runWorkload(workload, { a, b }, join(folder, 'rounds.json'), 'last release'),
      ),
    ),
  );
  const { baseline, headgate } = quantiles('server CPU, s');
  printResults(
    [{ members, releasedSeconds: baseline, seconds: headgate, ratio: headgate / baseline }],
    [
      ['Members', 'members'],
      ['CPU of the last release, s', 'releasedSeconds', 2],
      ['CPU of this build, s', 'seconds', 2],
      ['Ratio (target: at most 1.05)', 'ratio', 2],
    ],
    json,
  );
});
