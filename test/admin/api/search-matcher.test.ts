import { expect } from 'chai';
import { searchMatcher } from '../../../src/console/lib/search-matcher.ts';

const TEXTS = ['1_1', '1_10', '11_1', 'Task 1_1, moved', 'l4pf1_10fc2P81SmCA0Yzg', 'Orders-1'];

describe("the console's search", () => {
  const found = (search: string) => TEXTS.filter(searchMatcher(search));

  it('matches a task id as a whole word', () => {
    expect(found(' 1_1 ')).to.deep.equal(['1_1', 'Task 1_1, moved']);
  });

  it('matches the tasks of one subtopology, and no member id', () => {
    expect(found('1_')).to.deep.equal(['1_1', '1_10', 'Task 1_1, moved']);
  });

  it('matches any other text anywhere, in either case', () => {
    expect(found('oRDERS-')).to.deep.equal(['Orders-1']);
  });
});
