import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { findRefusals, REFUSALS } from '../../../bench/availability/random/overlapping/refusals.ts';
import { projectRoot } from '../../support/oracle.ts';
import { inTemporaryFolder } from '../../support/temporary-folder.ts';

describe('the search for refusals after overlapping faults', () => {
  it("reports the first line with each refusal of a group from the JVMs' logs", () =>
    inTemporaryFolder(async (folder) => {
      const discard = (group: string, task: string) =>
        `WARN The local copy in /data/${group}/${task} is discarded and restored, because of a gap.`;
      const wait = 'INFO [groupId=seed1] Will retry: Another Headgate deployment holds this group';
      const lines = [discard('seed2', '0_0'), discard('seed1', '0_1'), discard('seed1', '0_2')];
      writeFileSync(join(folder, 'jvm-j1.log'), [...lines, 'INFO [seed3] Draining'].join('\n'));
      writeFileSync(join(folder, 'jvm-j2.log'), wait);
      expect(findRefusals(folder, 'seed1')).to.deep.equal([
        `A healthy group met a refusal, in jvm-j1.log: ${lines[1]}`,
        `A healthy group met a refusal, in jvm-j2.log: ${wait}`,
      ]);
      expect(findRefusals(folder, 'seed3')).to.deep.equal([]);
    }));

  it('looks for messages that the product still has', () => {
    const source = [
      'machines/topology/lost-topics.ts',
      'machines/topology/guard-state.ts',
      'src/gateway/placeholder/foreign-placeholders.ts',
      'src/java/src/main/java/io/headgate/streams/StoreReport.java',
      'src/java/src/main/java/io/headgate/streams/stores/LocalCopies.java',
    ]
      .map((file) => readFileSync(join(projectRoot, file), 'utf8'))
      .join();
    expect(REFUSALS.filter((text) => !source.includes(text))).to.deep.equal([]);
  });
});
