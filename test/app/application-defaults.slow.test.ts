import { expect } from 'chai';
import { FakeIo } from '../support/fake-io.ts';
import { FakeDeployment, groupOn, type TestInstance } from '../support/gateway/fake-deployment.ts';
import { propertyReport } from '../support/machines/store-reports.ts';
import { ReportingApplication } from '../support/server/reporting-application.ts';
import { waitFor } from '../support/wait-for.ts';

const NO_DELAYS = {
  'group.streams.initial.rebalance.delay.ms': '0',
  'group.streams.assignment.interval.ms': '0',
};
const NONE = ['0 default', '- default'];
const REPORTED = ['1 application', 'zone application'];

describe("an application's standbys and rack-aware tags", function () {
  this.timeout(60_000);
  let deployment: FakeDeployment;

  async function expectInJournal({ adminUrl }: TestInstance, groupId: string, ...lines: string[]) {
    let output = '';
    const hasLines = async () => {
      const io = new FakeIo();
      await io.run('groups', 'why', groupId, '--steps', '--admin', adminUrl);
      output = io.output.replaceAll(/\s+/g, ' ');
      return lines.every((line) => output.includes(line));
    };
    await waitFor('the lines in the journal', hasLines, { details: () => output });
  }

  describe('with default settings', () => {
    let server: TestInstance;
    const application = (groupId: string) => new ReportingApplication(server.address, groupId);

    before(async () => {
      deployment = await FakeDeployment.open(NO_DELAYS);
      server = await deployment.start();
      await deployment.balanced();
    });
    after(() => deployment.close());

    it('take effect in the join that reports them, and rank below a group config', async () => {
      using app = application('ranked');
      await app.start('a', propertyReport(1, 'zone'));
      expect(server.coordinator.view('ranked')?.group.lastAssignmentConfigs).to.deep.equal([
        { key: 'num.standby.replicas', value: '1' },
        { key: 'rack.aware.assignment.tags', value: 'zone' },
      ]);
      await app.start('b', propertyReport(1, 'zone'));
      await app.settles(1);
      expect(await app.placement()).to.deep.equal(REPORTED);
      expect(server.coordinator.problem('ranked')).to.include({
        numStandbyReplicas: 1,
      });
      const names = ['streams.num.standby.replicas', 'streams.rack.aware.assignment.tags'];
      const overridden = await app.placement(`--set=${names[0]}=0`, `--set=${names[1]}=`);
      expect(overridden).to.deep.equal(['0 group', '- group']);
      await app.settles(0);
      expect(await app.placement(...names.map((name) => `--unset=${name}`))).to.deep.equal(
        REPORTED,
      );
      await app.settles(1);
      await expectInJournal(server, 'ranked', 'default for num.standby.replicas is now 1');
    });

    it("are capped at the server's limit", async () => {
      using app = application('capped');
      for (const name of ['a', 'b', 'c', 'd']) await app.start(name, propertyReport(3));
      await app.settles(2);
      expect(await app.placement()).to.deep.equal([
        "2 application (3 exceeds the server's limit)",
        '- default',
      ]);
      await expectInJournal(
        server,
        'capped',
        "now 3, but a config or the server's limit makes it 2",
      );
    });

    it('change only when a rollout has replaced every member that reports another value', async () => {
      using app = application('rollout');
      for (const name of ['a', 'b']) await app.start(name, propertyReport(1, 'zone'));
      await app.start('canary', propertyReport(0, 'zone'));
      await app.stop('a');
      await app.settles(1);
      await app.start('c', propertyReport(0, 'rack'));
      expect(await app.placement()).to.deep.equal(REPORTED);
      await app.stop('b');
      expect(await app.placement()).to.deep.equal(['0 default', 'zone application']);
      await app.settles(0);
      await app.stop('canary');
      await app.start('old', propertyReport(1, 'zone'));
      expect(await app.placement()).to.deep.equal(['0 default', 'rack application']);
    });

    it('outlast an empty group and the library, but not the group', async () => {
      using app = application('stopped');
      await app.start('a', propertyReport(1, 'zone'));
      await app.stop('a');
      expect(await app.placement()).to.deep.equal(REPORTED);
      for (const name of ['b', 'c']) await app.start(name);
      await app.settles(1);
      await app.stop('b', 'c');
      await app.start('d', propertyReport(0));
      expect(await app.placement()).to.deep.equal(NONE);
      await app.start('d', propertyReport(1));
      await app.stop('d');
      const connection = await deployment.connect(server.address);
      await waitFor('the deletion', async () => {
        const { results } = await connection.request('DeleteGroups', { groupsNames: ['stopped'] });
        return results[0]?.errorCode === 0;
      });
      expect(await app.placement()).to.deep.equal(NONE);
    });

    it('do not apply while a store may be shared, nor after its reporters have gone', async () => {
      using app = application('shared');
      const report = propertyReport(1, 'zone', { rows: 'custom' });
      for (const name of ['a', 'b']) await app.start(name, propertyReport(1, 'zone'));
      await app.settles(1);
      await app.start('c', report);
      await app.settles(0);
      expect(await app.placement()).to.deep.equal([
        '0 default for a custom store',
        '- default for a custom store',
      ]);
      await expectInJournal(server, 'shared', 'Instances may share a custom store');
      await app.configs('--set=streams.movable.stores=rows');
      await app.settles(1);
      await app.configs('--unset=streams.movable.stores');
      await app.settles(0);
      await app.start('gateway');
      await app.stop('a', 'b', 'c');
      expect(await app.placement()).to.deep.equal(NONE);
    });

    it('apply to a group with a store without a changelog', async () => {
      using app = application('unlogged');
      await app.start('a', propertyReport(1, 'zone', { cache: 'unlogged' }));
      expect(await app.placement()).to.deep.equal(REPORTED);
    });

    it('enable a takeover timeout that needs standbys', async () => {
      using app = application('takeovers');
      const before = await app.configs('--set=streams.takeover.timeout.ms=4000');
      await app.start('a', propertyReport(1));
      const after = await app.configs();
      expect([before, after].map((configs) => configs['heartbeat.interval.ms'])).to.deep.equal([
        '5000 default',
        '1000 default',
      ]);
    });

    it('leave out a value that cannot be read, with a line in the journal', async () => {
      using app = application('unreadable');
      await app.start('a', propertyReport('one', 'zone'));
      expect(await app.placement()).to.deep.equal(['0 default', 'zone application']);
      await app.start('b', propertyReport(' +1', 'zone,,rack'));
      await app.start('c', propertyReport(-1, 'a,b,c,d,e,f'));
      await app.start('d', propertyReport(2 ** 31, 'zone,zone'));
      await app.start('e', propertyReport('', 'z'.repeat(21)));
      await app.stop('a');
      expect(await app.placement()).to.deep.equal(REPORTED);
      await app.settles(1);
      await expectInJournal(
        server,
        'unreadable',
        'reported num.standby.replicas as "one", expected a whole number from 0 to 2147483647: the value is ignored',
        'as "zone,,rack", expected a comma-separated list of unique, non-empty names',
        'as "a,b,c,d,e,f", expected at most 5 names of up to 20 characters',
      );
    });
  });

  describe('on a deployment of their own', () => {
    beforeEach(async () => {
      deployment = await FakeDeployment.open(NO_DELAYS);
    });
    afterEach(() => deployment.close());

    for (const [name, value, expected, standbys] of [
      ['num.standby.replicas', '0', ['0 broker', 'zone application'], 0],
      ['rack.aware.assignment.tags', 'rack', ['1 application', 'rack broker'], 1],
    ] as const) {
      it(`rank below the server's group.streams.${name}=${value}`, async () => {
        const server = await deployment.start({ [`group.streams.${name}`]: value });
        await deployment.balanced();
        using app = new ReportingApplication(server.address);
        for (const member of ['a', 'b']) await app.start(member, propertyReport(1, 'zone'));
        await app.settles(standbys);
        expect(await app.placement()).to.deep.equal(expected);
      });
    }

    it('are shown by any instance, and survive a failover without a reporter or a rebalance', async () => {
      const [owner, other] = [await deployment.start(), await deployment.start()];
      await deployment.balanced();
      using app = new ReportingApplication(other.address, groupOn(owner, 'orders'));
      await app.start('library', propertyReport(1, 'zone'));
      for (const name of ['a', 'b']) await app.start(name);
      await app.stop('library');
      await app.settles(1);
      expect(await app.placement()).to.deep.equal(REPORTED);
      const { groupEpoch } = owner.coordinator.view(app.groupId)?.group ?? expect.fail();
      await owner.stop();
      await deployment.balanced();
      await app.settles(1);
      expect(await app.placement()).to.deep.equal(REPORTED);
      expect(other.coordinator.view(app.groupId)?.group).to.include({ groupEpoch });
    });
  });
});
