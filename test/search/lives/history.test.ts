import { expect } from 'chai';
import { History } from './history.ts';
import { type Application, generateLife, type Life } from './life.ts';

const APPLICATION: Application = {
  store: 'plain',
  storeName: 'counts',
  isLogged: true,
  repartition: 'unnamed',
  hasMarks: true,
  hasTable: false,
  isOptimized: false,
  hasGlobal: false,
  hasFilter: false,
  hasSpare: false,
};
const EXPECTED = {
  'copy:a': ['2='],
  'count:a': ['2=2'],
  'marks:a': ['2=none'],
  'marks:b': ['2=1'],
};

function working(changes: Partial<Life> = {}): History {
  const life = { ...generateLife(1), mode: 'direct', guarantee: 'at-least-once' } as const;
  const history = new History({ ...life, application: APPLICATION, ...changes });
  history.start();
  history.work();
  return history;
}

const excusesOf = (history: History, wrong: object) =>
  history.excusesOf({ ...EXPECTED, ...wrong }, EXPECTED);

describe('the history of a life', () => {
  it('accepts a stop only if it names the changelog that was deleted', () => {
    const history = working();
    history.deleteChangelog('marks');
    expect(history.causeOf('deleted: app-counts-changelog')).to.equal(undefined);
    expect(history.causeOf('deleted: app-marks-changelog')?.kind).to.equal('lostChangelog');
  });

  it('accepts the refusal of a renamed store, but not of a rollback', () => {
    const history = working();
    history.version = { ...APPLICATION, storeName: 'rows' };
    expect(history.causeOf('drops app-counts-changelog')?.kind).to.equal('replacedStore');
    history.work();
    history.version = APPLICATION;
    expect(history.causeOf('drops app-rows-changelog')).to.equal(undefined);
  });

  it('accepts the refusal of a renamed repartition topic only under exactly-once', () => {
    const kinds = (['at-least-once', 'exactly-once'] as const).map((guarantee) => {
      const history = working({ guarantee });
      history.version = { ...APPLICATION, hasFilter: true };
      return history.causeOf('drops app-1-repartition')?.kind;
    });
    expect(kinds).to.deep.equal([undefined, 'unreadMarkers']);
  });

  it('excuses a loss behind a skipped backlog only for the store that was lost', () => {
    const history = working();
    history.deleteChangelog('count');
    history.start();
    expect(excusesOf(history, { 'count:a': ['2=1'] })).to.equal(undefined);
    history.looksReset = true;
    history.start();
    expect(excusesOf(history, { 'count:a': ['2=1'] })).to.deep.equal(['assumedReset']);
    expect(excusesOf(history, { 'count:a': ['2=1'], 'marks:b': ['2=none'] })).to.equal(undefined);
    expect(excusesOf(history, { 'count:a': ['2=2', '2=3'] })).to.equal(undefined);
  });

  it('excuses the wipe for a new store only under exactly-once, and only without a changelog', () => {
    const afterNewStore = (guarantee: Life['guarantee'], isLogged: boolean) => {
      const history = working({ guarantee, application: { ...APPLICATION, isLogged } });
      history.version = { ...history.version, hasSpare: true };
      history.start();
      return excusesOf(history, { 'count:a': ['2=1'] });
    };
    expect(afterNewStore('exactly-once', false)).to.deep.equal(['wipeForNewStore']);
    expect(afterNewStore('exactly-once', true)).to.equal(undefined);
    expect(afterNewStore('at-least-once', false)).to.equal(undefined);
  });

  it('excuses a stale copy only without the library, and only for a row that returns', () => {
    const gateway = working({ mode: 'gateway' });
    const direct = working();
    expect(excusesOf(gateway, { 'marks:a': ['2=1'] })).to.equal(undefined);
    for (const history of [gateway, direct]) history.returnWithCopy();
    expect(excusesOf(gateway, { 'marks:a': ['2=1'] })).to.deep.equal(['staleCopy']);
    expect(excusesOf(gateway, { 'marks:b': ['2=none'] })).to.equal(undefined);
    expect(excusesOf(direct, { 'marks:a': ['2=1'] })).to.equal(undefined);
  });

  it('excuses expired offsets and a returning row only until the next right results', () => {
    const history = working({ mode: 'gateway' });
    history.openGap('all', 'offsetsWithoutState');
    history.returnWithCopy();
    expect(excusesOf(history, { 'copy:a': [] })).to.deep.equal(['offsetsWithoutState']);
    history.work();
    expect(excusesOf(history, { 'copy:a': [] })).to.equal(undefined);
    expect(excusesOf(history, { 'marks:a': ['2=1'] })).to.equal(undefined);
  });
});
