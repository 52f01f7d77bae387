import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { Topology } from '../../machines/model/topology.ts';
import { describeStores, storeNames } from '../../src/description/describe-stores.ts';
import { fromWire, type WireDescription } from '../../src/description/wire-format.ts';
import { kafkaTool, projectRoot } from '../support/oracle.ts';
import { requireKafka } from '../support/prerequisites.ts';
import { inTemporaryFolder } from '../support/temporary-folder.ts';

const OPTIMIZED = { 'topology.optimization': 'all' };
const OTHER_PREFIX = { '__internal.override.topic.prefix__': 'ksql-query' };
const CONFIGS = [{}, OPTIMIZED, OTHER_PREFIX, { ...OPTIMIZED, ...OTHER_PREFIX }];

type Derived = { topology: Topology; description: WireDescription; unlogged: string[] };

/** Returns what Headgate concludes about each application, beside what Kafka Streams knows. */
function compare(applications: readonly object[]) {
  return inTemporaryFolder(async (folder) => {
    const file = join(folder, 'applications.json');
    writeFileSync(file, JSON.stringify(applications));
    const { code, output } = await kafkaTool('DescribedTopologies', [file]);
    expect(code, output.slice(-3_000)).to.equal(0);
    const lines = output.split('\n').filter((line) => line.startsWith('{'));
    expect(lines).to.have.length(applications.length);
    return lines.map((line, index) => {
      const derived: Derived = JSON.parse(line);
      const description = fromWire(derived.description);
      const stores = {
        ...describeStores('app', derived.topology, description),
        names: storeNames(description),
      };
      return { ...stores, actual: derived.unlogged, label: JSON.stringify(applications[index]) };
    });
  });
}

function catalogueEdits(): readonly string[] {
  const source = readFileSync(join(projectRoot, 'test/oracle/src/DslCatalogue.java'), 'utf8');
  const [edits = ''] = /enum Edit \{[^}]+/.exec(source) ?? [];
  return edits.match(/(?<=^ +)[A-Z_]+(?=,?$)/gm) ?? [];
}

describe('the stores without a changelog in the descriptions of Kafka Streams', function () {
  this.timeout(120_000);
  before(function () {
    requireKafka(this);
  });

  it('are found exactly, for every application and edit of the catalogue', async () => {
    const editLists = catalogueEdits().flatMap((edit) => [[edit], [edit, 'UNLOGGED']]);
    expect(editLists).to.deep.include(['FOREIGN_KEY_JOIN']);
    const results = await compare(
      ['copy', 'count', 'windows'].flatMap((base) =>
        [true, false].flatMap((named) =>
          editLists.flatMap((edits) =>
            [{}, OPTIMIZED].map((config) => ({ shape: 'dsl', base, named, edits, config })),
          ),
        ),
      ),
    );
    expect(results.filter(({ actual }) => actual.length > 0)).to.have.length.above(100);
    for (const { unlogged, ambiguous, actual, label } of results)
      expect({ unlogged, ambiguous }, label).to.deep.equal({ unlogged: actual, ambiguous: [] });
  });

  it('are found exactly among all kinds of stores, with optimization and another topic prefix', async () => {
    const expected = {
      'every-operator': 0,
      'read-only-store': 0,
      'unlogged-operators': 5,
      'table-of-a-changelog': 1,
    };
    const samples = Object.keys(expected);
    const results = await compare(
      CONFIGS.flatMap((config) => samples.map((sample) => ({ sample, config }))),
    );
    expect(results.map(({ actual }) => actual.length)).to.deep.equal(
      CONFIGS.flatMap(() => Object.values(expected)),
    );
    for (const { unlogged, ambiguous, actual, label } of results)
      expect({ unlogged, ambiguous }, label).to.deep.equal({ unlogged: actual, ambiguous: [] });
    expect(results[0]?.names).to.include.members(['global', 'shared', 'versions']);
  });

  it('are narrowed down where no name shows the owner of a changelog', async () => {
    const results = await compare([
      { sample: 'similar-names' },
      { sample: 'similar-names', config: OTHER_PREFIX },
      { sample: 'read-only-store-with-cache' },
    ]);
    expect(results.map(({ unlogged, ambiguous }) => [unlogged, ambiguous])).to.deep.equal([
      [['counts'], []],
      [[], [{ names: ['counts', 'word-counts'], changelogs: 1 }]],
      [[], [{ names: ['prices', 'seen'], changelogs: 1 }]],
    ]);
  });
});
