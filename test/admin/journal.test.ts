import { expect } from 'chai';
import type { JournalEntry } from '../../actors/ports.ts';
import { AdminFixture, entry } from '../support/server/admin-fixture.ts';

describe('admin API journal route', () => {
  let fixture: AdminFixture;
  beforeEach(async () => {
    fixture = await new AdminFixture().open();
  });
  afterEach(() => fixture.close());

  it('GET /groups/{id}/journal returns the most recent entries in chronological order', async () => {
    fixture.journal = [1, 2, 3].map((atMs) => entry({ atMs, because: [`Task 0_${atMs} moves`] }));
    const timesOf = async (query: string) => {
      const { body } = await fixture.request(`/groups/orders/journal${query}`);
      return JSON.parse(body).entries.map(({ atMs }: JournalEntry) => atMs);
    };
    expect(await timesOf('')).to.deep.equal([1, 2, 3]);
    expect(await timesOf('?limit=2')).to.deep.equal([2, 3]);
  });

  it('GET /groups/{id}/journal filters by a whole word', async () => {
    fixture.journal = ['0_1 moves', '10_1 moves', '0_1', '0_12', 'of 0_1, 0_2'].map((text, index) =>
      entry({ atMs: index, because: [text] }),
    );
    const { body } = await fixture.request('/groups/orders/journal?word=0_1');
    const times = JSON.parse(body).entries.map(({ atMs }: JournalEntry) => atMs);
    expect(times).to.deep.equal([0, 2, 4]);
  });

  it('GET /groups/{id}/journal filters by a pattern', async () => {
    fixture.journal = [1, 2, 3].map((atMs) => entry({ atMs, because: [`Task 0_${atMs} moves`] }));
    const timesOf = async (query: string) => {
      const { body } = await fixture.request(`/groups/orders/journal${query}`);
      return JSON.parse(body).entries.map(({ atMs }: JournalEntry) => atMs);
    };
    expect(await timesOf('?match=0_1')).to.deep.equal([1]);
    expect(await timesOf('?match=nothing')).to.deep.equal([]);
    expect(await timesOf('?match=0_&limit=1')).to.deep.equal([3]);
  });

  it('serves the journal of a deleted group and returns 404 for an unknown group', async () => {
    fixture.journal = [entry({ groupId: 'gone' })];
    expect((await fixture.request('/groups/gone/journal')).status).to.equal(200);
    expect((await fixture.request('/groups/orders/journal')).status).to.equal(200);
    expect((await fixture.request('/groups/never/journal')).status).to.equal(404);
  });
});
