import { expect } from 'chai';
import { GroupViews } from '../../../src/admin/api/views/groups.ts';
import { RecordedGroup } from '../../history/recorded-group.ts';
import { STATEFUL, subtopology, topicInfo } from '../../support/machines/topology-samples.ts';
import { dependenciesOf, overviewOf } from './api-fixture.ts';
import { ObservedGroup } from './diagnosis-fixture.ts';

const stateful = STATEFUL.subtopologies[0] ?? expect.fail();
const version = (epoch: number, fields = {}, ...others: ReturnType<typeof subtopology>[]) => ({
  topology: { epoch, subtopologies: [{ ...stateful, ...fields }, ...others] },
});
const WITH_EXTRA = { sourceTopics: ['in', 'extra'] };
const REPARTITIONING = version(
  1,
  { repartitionSinkTopics: ['app-r-repartition'] },
  subtopology('1', { repartitionSourceTopics: [topicInfo('app-r-repartition')] }),
);

/** Returns a stable group in which orders-1 has the first topology, and orders-2 the second. */
async function rollout(old: object, next: object): Promise<RecordedGroup> {
  const group = await RecordedGroup.start();
  for (const name of ['extra', 'app-r-repartition', 'app-renamed-changelog'])
    group.harness.topics.set(name, 6);
  await group.join(1, old);
  await group.run(1);
  await group.join(2, next);
  await group.run(6, { lag: 0 });
  return group;
}

const findingsOf = (group: RecordedGroup, views?: GroupViews) =>
  overviewOf(group, views).diagnosis.findings;
const textsOf = (group: RecordedGroup, views?: GroupViews) =>
  findingsOf(group, views).map(({ severity, kind, text }) => `${severity} ${kind}: ${text}`);

describe('the diagnosis of a rollout', () => {
  it('names the inputs that wait, and does not call the group healthy', async () => {
    const group = await rollout(version(0), version(1, WITH_EXTRA));
    expect(textsOf(group)).to.deep.equal([
      'info staleTopology: waiting for orders-1-t1 to upgrade to topology epoch 1; 3 tasks do not read extra yet',
    ]);
    expect(overviewOf(group).verdict).to.equal('Waiting');
  });

  it('advises no threads for a stale owner that falls behind', async () => {
    const observed = await ObservedGroup.start([version(0), version(1)]);
    await observed.group.run(200, { lag: 0 });
    observed.setLag({ 0: ['fallingBehind', 9_000] });
    expect(findingsOf(observed.group, observed.views)[0]).to.include({
      kind: 'fallingBehind',
      advice:
        'Complete the rollout, or add instances of the new version. Do not add to the old version, whose joins are fenced.',
    });
  });

  it('shows no problem between the end of a canary and the return', async () => {
    const group = await rollout(version(0), version(1, WITH_EXTRA));
    await group.stop(2);
    expect(textsOf(group)[0]).to.equal(
      'info staleTopology: no member has topology epoch 1, so the group is about to return to epoch 0',
    );
    for (let second = 0; second < 4; second++) {
      expect(overviewOf(group).diagnosis.severity).to.be.oneOf(['info', 'ok']);
      await group.run(1);
    }
    expect([group.live?.topology?.epoch, textsOf(group)]).to.deep.equal([0, []]);
  });

  describe('that cannot return', () => {
    async function withoutOldInput(): Promise<RecordedGroup> {
      const group = await rollout(version(0, WITH_EXTRA), version(1));
      group.harness.topics.set('extra', 0);
      await group.stop(2);
      await group.run(3);
      return group;
    }
    const viewsWith = (group: RecordedGroup, overrides: object) => {
      const { topics } = group.harness;
      const lookup = { view: () => topics.view(), ensureKnown: async () => true, ...overrides };
      return new GroupViews({ ...dependenciesOf(group), topics: lookup });
    };

    it('says why, with advice that works', async () => {
      const group = await withoutOldInput();
      expect(textsOf(group)).to.deep.equal([
        'error noEligibleMember: no member can take 3 tasks, because none has topology epoch 1',
        'warning staleTopology: no member has topology epoch 1, and the group cannot return to epoch 0, because that topology is not ready (Source topics are missing: extra)',
      ]);
      for (const { advice } of findingsOf(group)) expect(advice).to.match(/^Create the missing/);
      group.harness.topics.set('extra', 6);
      await group.run(4);
      expect([group.live?.topology?.epoch, textsOf(group)]).to.deep.equal([0, []]);
    });

    it('does not call a topic missing that has not been looked up, or may not be', async () => {
      const group = await withoutOldInput();
      const uncached = { isCached: () => false };
      expect(overviewOf(group, viewsWith(group, uncached)).diagnosis.severity).to.equal('info');
      const authorizationFailure = (names: string[]) => `The gateway needs DESCRIBE on ${names}`;
      const [, stale] = findingsOf(group, viewsWith(group, { ...uncached, authorizationFailure }));
      expect(stale?.text).to.match(/because the gateway needs DESCRIBE on extra$/);
      expect(stale?.advice).to.equal("Grant it to Headgate's principal.");
    });
  });

  it('advises stopping an update that has made the group unready, which restores it', async () => {
    const group = await rollout(version(0), version(1, { sourceTopics: ['in', 'late'] }));
    expect(findingsOf(group)[0]).to.include({
      kind: 'missingTopics',
      advice:
        'Stop every instance of the new version, so that the group returns to topology epoch 0. Then create or correct the topics that only the new version uses, and leave the others as they are.',
    });
    await group.stop(2);
    await group.run(4);
    expect(overviewOf(group).diagnosis.headline).to.equal('Stable: 1 member runs 6 tasks.');
  });

  it('warns about a withdrawn repartition topic until it is deleted or read again', async () => {
    const group = await rollout(version(0), REPARTITIONING);
    const warning =
      'warning withdrawnTopic: the withdrawn topology epoch 1 may have left unread records in the repartition topic app-r-repartition';
    await group.stop(2);
    await group.run(4);
    expect(textsOf(group)).to.deep.equal([warning]);
    await group.join(2, REPARTITIONING);
    expect(textsOf(group)).not.to.include(warning);
    await group.stop(2);
    await group.run(4);
    await group.stop(1);
    expect(textsOf(group)).to.deep.equal([warning]);
    group.harness.topics.set('app-r-repartition', 0);
    expect(textsOf(group)).to.deep.equal([]);
  });
});
