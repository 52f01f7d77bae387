import { expect } from 'chai';
import { TopicMetadataCache } from '../../src/cluster/topic-metadata-cache.ts';

const name = 'in';
const metadata = { name, topicId: 'id', partitionCount: 1, racks: [[]] };

describe('TopicMetadataCache after broker a reports a deletion', () => {
  for (const [behaviour, source, afterMs, avoided, exists] of [
    ['keeps the topic if another broker agrees too soon', 'b', 1_999, 'a', true],
    ['deletes the topic if another broker agrees after the delay', 'b', 2_000, 'a', false],
    ['keeps the topic if the same broker repeats itself', 'a', 2_000, undefined, true],
    ['accepts the same broker if no other responded', 'a', 2_000, 'a', false],
  ] as const) {
    it(behaviour, () => {
      const cache = new TopicMetadataCache(2_000);
      cache.apply({ name, metadata, source: 'a' }, 0);
      cache.apply({ name, metadata: 'missing', source: 'a' }, 0);
      cache.apply({ name, metadata: 'missing', source }, afterMs, avoided);
      expect(cache.view().topic(name)).to.equal(exists ? metadata : undefined);
    });
  }
});

describe('TopicMetadataCache after a confirmed deletion', () => {
  it('accepts the return of the deleted id only from two brokers', () => {
    const cache = new TopicMetadataCache(2_000);
    cache.apply({ name, metadata, source: 'a' }, 0);
    cache.apply({ name, metadata: 'missing', source: 'a' }, 0);
    cache.apply({ name, metadata: 'missing', source: 'b' }, 2_000);
    cache.apply({ name, metadata, source: 'c' }, 3_000);
    expect(cache.exists(name)).to.equal(false);
    cache.apply({ name, metadata, source: 'a' }, 5_000);
    expect(cache.exists(name)).to.equal(true);
  });
});

describe('TopicMetadataCache whose first report has a former id', () => {
  it('replaces that report at once by one with an expected id', () => {
    const cache = new TopicMetadataCache(2_000);
    cache.apply({ name, metadata: { ...metadata, topicId: 'former' }, source: 'a' }, 0);
    cache.expect(name, 'id');
    cache.apply({ name, metadata, source: 'b' }, 0);
    expect(cache.view().topic(name)).to.equal(metadata);
    expect(cache.view().isGone?.(name, 'former')).to.equal(false);
  });
});

describe('the views of a TopicMetadataCache', () => {
  it('share a topic that a poll has reported again, and keep what they showed', () => {
    const cache = new TopicMetadataCache(2_000);
    cache.apply({ name, metadata, source: 'a' }, 0);
    const earlier = cache.view();
    cache.apply({ name, metadata: { ...metadata }, source: 'a' }, 0);
    cache.apply({ name: 'new', metadata: { ...metadata, name: 'new' }, source: 'a' }, 0);
    expect(cache.view().topic(name)).to.equal(metadata);
    cache.delete(name);
    const names = (view: typeof earlier) => [name, 'new'].filter((each) => view.topic(each));
    expect([earlier, cache.view()].map(names)).to.deep.equal([[name], ['new']]);
  });
});
