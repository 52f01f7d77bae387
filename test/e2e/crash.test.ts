import { expect } from 'chai';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { SeededRandom } from '../support/seeded-random.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';
import { times } from '../support/times.ts';
import { Storm } from './crash-workload.ts';

/** Set `TEST_KILLS` for more kills and `TEST_SEED` to vary their timing. */
const KILLS = Number(process.env['TEST_KILLS'] ?? times(2));
const SEED = Number(process.env['TEST_SEED'] ?? 1);
/** About one second's worth of responses for 200 members. */
const ANSWERS_MAX = 900;

describe('headgate serve and SIGKILL', () => {
  afterEach(() => HeadgateProcess.killAll());

  it(`keeps all acknowledged state through ${KILLS} kills under load, seed ${SEED} (BA-1, LOAD-1)`, () =>
    inTemporaryFolder(async (folder) => {
      const random = new SeededRandom(SEED);
      const storm = new Storm({ members: 200, groups: 8, random });
      for (let kill = 0; kill < KILLS; kill++) {
        const headgate = HeadgateProcess.serve(folder);
        const address = await headgate.ready();
        if (kill === 0) await Storm.createTopic(address);
        await storm.check(address);
        let ended: ReturnType<HeadgateProcess['kill']> | undefined;
        await storm.rage(address, 1 + random.below(ANSWERS_MAX), () => {
          ended = headgate.kill('SIGKILL');
        });
        expect(await ended).to.equal('SIGKILL');
      }
      const headgate = HeadgateProcess.serve(folder);
      const address = await headgate.ready();
      await storm.check(address);
      await storm.calmDown(address);
      expect(await headgate.kill('SIGTERM')).to.equal(0);
      if (KILLS > 10) console.log(`      ${storm.joins} joins were sent`);
    })).timeout(30_000 + KILLS * 10_000);
});
