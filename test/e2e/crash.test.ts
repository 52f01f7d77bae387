import { expect } from 'chai';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { SeededRandom } from '../support/seeded-random.ts';
import { SEED } from '../support/seeds.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { times } from '../support/times.ts';
import { CrashWorkload } from './crash-workload.ts';

/** Set `TEST_KILLS` for more kills and `TEST_SEED` to vary their timing. */
const KILLS = Number(process.env['TEST_KILLS'] ?? times(2));
/** About one second's worth of responses for 200 members. */
const RESPONSES_MAX = 900;

describe('headgate serve and SIGKILL', () => {
  afterEach(() => HeadgateProcess.killAll());

  it(`keeps all acknowledged state through ${KILLS} kills under load, seed ${SEED} (LOAD-1)`, () =>
    inTemporaryFolder(async (folder) => {
      const random = new SeededRandom(SEED);
      const workload = new CrashWorkload({ members: 200, groups: 8, random });
      for (let kill = 0; kill < KILLS; kill++) {
        const headgate = HeadgateProcess.serve(folder);
        const address = await headgate.ready();
        if (kill === 0) await CrashWorkload.createTopic(address);
        await workload.check(address);
        let exited: ReturnType<HeadgateProcess['kill']> | undefined;
        await workload.runUntilKilled(address, 1 + random.below(RESPONSES_MAX), () => {
          exited = headgate.kill('SIGKILL');
        });
        expect(await exited).to.equal('SIGKILL');
      }
      const headgate = HeadgateProcess.serve(folder);
      const address = await headgate.ready();
      await workload.check(address);
      await workload.converge(address);
      expect(await headgate.kill('SIGTERM')).to.equal(0);
      if (KILLS > 10) console.log(`      ${workload.joins} joins were sent`);
    })).timeout(30_000 + KILLS * 10_000);
});
