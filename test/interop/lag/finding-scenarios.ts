import { expect } from 'chai';
import { EXACTLY_ONCE } from './application.ts';
import type { Scenario } from './scenarios.ts';

/** Each condition must be noticed within two minutes, and its finding must clear after the repair. */
export const FINDING_SCENARIOS: readonly Scenario[] = [
  {
    id: 'killed',
    title: 'warns about a killed application, and says how its last member went',
    async run(app) {
      const jvm = app.rig.addClient();
      await app.createTopics();
      await app.start('a', {}, jvm);
      await app.running();
      await app.feed(5);
      await jvm.kill();
      const { text } = await app.warns('emptyGroup');
      expect(text).to.match(/killed-a.*(connection|session|timed out)/);
      await app.start('a');
      await app.recovers();
    },
  },
  {
    id: 'fenced',
    title: 'warns about an exactly-once application whose producer bypasses the gateway',
    async run(app) {
      const { bootstrap, broker } = app.rig;
      const config = {
        ...EXACTLY_ONCE,
        'main.consumer.bootstrap.servers': bootstrap,
        'admin.bootstrap.servers': bootstrap,
      };
      await app.createTopics();
      await app.start('a', { bootstrap: broker, config });
      await app.running();
      await app.produce(10);
      expect((await app.warns('repeatedRejoin')).advice).to.match(/producer/);
      await app.keepsWarning('repeatedRejoin');
      await app.close('a');
      await app.start('a', { config: EXACTLY_ONCE });
      await app.lag('the commit', ({ total }) => total.records === 0);
      await app.recovers();
    },
  },
  {
    id: 'sinkless',
    title: 'warns about an output topic that is missing at the start, or is deleted later',
    async run(app) {
      await app.createTopics({ [app.input]: 1 });
      await app.start('a');
      await app.running();
      expect((await app.warns('missingOutputTopic')).text).to.include(app.output);
      await app.createTopics({ [app.output]: 1 });
      await app.recovers();
      await app.rig.client.call('deleteTopics', { topics: [app.output] });
      await app.warns('missingOutputTopic');
    },
  },
  {
    id: 'uncompacted',
    title: 'warns when a changelog is changed to cleanup.policy=delete',
    async run(app) {
      const changelog = `${app.id}-counts-changelog`;
      const alter = (config: string) =>
        app.tool('kafka-configs', '--alter', '--topic', changelog, '--add-config', config);
      await app.createTopics();
      await app.produce(10);
      await app.start('a', { shape: 'keyed', config: EXACTLY_ONCE });
      await app.lag('the commit', ({ total }) => total.records === 0);
      await app.staysHealthy(() => true);
      await alter('cleanup.policy=delete');
      expect((await app.warns('unsafeChangelog')).text).to.include(changelog);
      await alter('cleanup.policy=compact');
      await app.recovers();
    },
  },
  {
    id: 'alone',
    title: 'warns about standbys that no process can hold',
    async run(app) {
      await app.createTopics();
      await app.useStandby();
      await app.start('a', { shape: 'keyed' });
      await app.running();
      await app.warns('tooFewProcesses');
      await app.start('b', { shape: 'keyed' });
      await app.recovers();
    },
  },
  {
    id: 'trailing',
    title: 'warns about a standby that stops while it is far behind its changelog',
    async run(app) {
      const options = { shape: 'keyed', config: EXACTLY_ONCE };
      await app.createTopics();
      await app.useStandby();
      await app.start('a', options);
      // The acceptable recovery lag is 10,000 records, and the cache merges updates of equal keys.
      await app.produce(20_000, { keys: 20_000 });
      await app.lag(
        'the commit',
        ({ tasks }) => tasks[0]?.partitions[0]?.committedOffset === 20_000,
      );
      await app.start('b', { ...options, blocked: 'standbys' });
      await app.overview('the standby', ({ held }) => held.standby === 1);
      expect((await app.warns('standbyNotReady')).tasks).to.deep.equal(['0_0']);
      await app.update('b', { blocked: null });
      await app.recovers();
    },
  },
];
