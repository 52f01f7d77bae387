import { expect } from 'chai';
import {
  LISTS,
  readCitations,
  readExplanations,
  readRules,
  readUndefinedCitations,
  readUntestedDefects,
} from './citations.ts';

describe('protocol rule coverage', () => {
  const citations = readCitations();
  const explanations = readExplanations();

  for (const list of LISTS) {
    it(`${list}: every id is cited by a test, or its absence is explained`, () => {
      const missing = readRules(list).filter(
        ({ id }) => !citations.has(id) && !explanations.has(id),
      );
      expect(missing, 'cite it in a test, or explain it in test/rules/uncited.json').to.deep.equal(
        [],
      );
    });
  }

  it('has no explanations for cited or unknown ids', () => {
    const ids = new Set(LISTS.flatMap(readRules).map(({ id }) => id));
    const stale = [...explanations.keys()].filter((id) => citations.has(id) || !ids.has(id));
    expect(stale, 'remove it from test/rules/uncited.json').to.deep.equal([]);
  });

  it('defines every id that a test cites', () => {
    expect(readUndefinedCitations(), 'remove it, or define it in test/rules/').to.deep.equal([]);
  });

  it('lists each id once', () => {
    const ids = LISTS.flatMap(readRules).map(({ id }) => id);
    expect(ids.filter((id, index) => ids.indexOf(id) !== index || id === '')).to.deep.equal([]);
  });
});

describe('recorded Kafka defects', () => {
  it('each have a test of the correct behaviour', () => {
    expect(readUntestedDefects()).to.deep.equal([]);
  });
});
