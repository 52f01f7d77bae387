import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'chai';
import type { OverviewResponse } from '../../src/admin/api/types.ts';
import { ClientConnection } from '../../src/client/connection.ts';
import { systemClock } from '../../src/lib/clock.ts';
import type { HostPort } from '../../src/lib/host-port.ts';
import { FakeIo } from '../support/fake-io.ts';
import { ambientEnvironment, HeadgateProcess, mainFile } from '../support/headgate-process.ts';
import { freePorts } from '../support/oracle.ts';
import { DrainApplication } from '../support/server/drain-application.ts';
import { createTopics } from '../support/server/open-coordinator.ts';
import { waitFor } from '../support/wait-for.ts';

/** A name that a shell would split and expand unless it is quoted. */
const STORE = "<b>it's $HOME";

describe('stores that prevent drains, with default settings', function () {
  this.timeout(60_000);
  let folder: string;
  let server: HeadgateProcess;
  let address: HostPort;
  let admin: string;
  let application: DrainApplication;
  let flags: readonly string[];

  before(async () => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-stores-'));
    const port = await freePorts(2);
    const adminPort = port + 1;
    admin = `127.0.0.1:${adminPort}`;
    flags = ['--port', `${port}`, '--admin-port', `${adminPort}`];
    await serve();
    const connection = await ClientConnection.open(address, { clientId: 'test' });
    await createTopics(connection, { in: 6 });
    connection.close();
  });
  afterEach(() => application.stop());
  after(async () => {
    await server.kill('SIGTERM');
    rmSync(folder, { recursive: true });
  });

  async function serve(): Promise<void> {
    server = HeadgateProcess.serveWithDefaults(folder, ...flags);
    address = await server.ready();
  }

  async function groups(...args: readonly string[]) {
    const io = Object.assign(new FakeIo(), { after: systemClock.after });
    const code = await io.run('groups', ...args, '--admin', admin);
    return { code, out: io.output, err: io.errors };
  }

  const overview = async (groupId: string) =>
    (await (await fetch(`http://${admin}/api/group?group=${groupId}`)).json()) as OverviewResponse;
  const hasFindings = (groupId: string, ...kinds: readonly string[]) =>
    waitFor(`the findings [${kinds}]`, async () => {
      const { findings } = (await overview(groupId)).diagnosis;
      return findings.map(({ kind }) => kind).join() === kinds.join();
    });

  /** Pastes the command at the end of a line of `text` into a shell. */
  async function follow(text: string): Promise<void> {
    const [command] =
      /headgate groups config \S+ --set '?streams\.movable.*$/m.exec(text) ?? expect.fail(text);
    const script = `headgate() { "$NODE" "$MAIN" "$@" --admin ${admin}; }; ${command}`;
    const env = { ...ambientEnvironment, NODE: process.execPath, MAIN: mainFile };
    const { stderr } = await promisify(execFile)('sh', ['-c', script], { env });
    expect(stderr).to.equal('');
  }

  it('reports a store of static members, refuses their drain after a crash of the server too, and leads out', async () => {
    const options = { groupId: 'static', isStatic: true, describedStores: ['store', STORE] };
    application = await new DrainApplication(address, options).start('a', 'b');
    await hasFindings('static', 'unmovableStore');
    expect((await groups('list')).out).to.match(/^static .* Healthy\b.*cannot be drained/m);
    await server.kill('SIGKILL');
    await serve();
    const refusal = await groups('drain', 'static', '--client-id', 'a');
    expect(refusal.code).to.equal(1);
    expect(refusal.err).to.contain(`its store "${STORE}"`).and.to.not.contain('Retrying');
    expect(application.activeCount('a')).to.equal(3);
    await follow(refusal.err);
    await hasFindings('static');
    expect(await groups('drain', 'static', '--client-id', 'a')).to.include({ code: 0 });
    expect(application.activeCount('a')).to.equal(0);
  });

  it('reports what members report, raises no metric, and finds a misspelled listing', async () => {
    const options = { groupId: 'reported', reportedStores: { 'search-index': 'unlogged' } };
    application = await new DrainApplication(address, options).start('a', 'b');
    await hasFindings('reported', 'unmovableStore');
    const metrics = await (await fetch(`http://${admin}/metrics`)).text();
    expect(metrics).to.contain('group="reported"').and.to.not.contain('unmovableStore');
    const list = (names: string) =>
      groups('config', 'reported', '--set', `streams.movable.stores=${names}`);
    const typo = await list('store,serach-index');
    expect([typo.code, typo.err]).to.deep.equal([
      0,
      'streams.movable.stores lists "serach-index", but no member reports a store of that name that prevents drains. Did you mean "search-index" instead of "serach-index"? Correct the list, unless it is meant for another version.\n',
    ]);
    await hasFindings('reported', 'unknownMovableStore', 'unmovableStore');
    expect(await list('store')).to.include({ code: 0, err: '' });
    await follow((await groups('describe', 'reported')).out);
    await hasFindings('reported');
    expect(await groups('drain', 'reported', '--client-id', 'a')).to.include({ code: 0 });
  });

  it('raises a metric while a custom store turns off the standbys of a group config', async () => {
    const options = { groupId: 'custom', reportedStores: { store: 'custom' } };
    application = await new DrainApplication(address, options).start('a', 'b');
    const config = await groups('config', 'custom', '--set', 'streams.num.standby.replicas=1');
    expect(config.out).to.match(/standby\.replicas +1 +group \(not used; a custom store/);
    const series = /^headgate_group_findings\{.*kind="unmovableStore".*severity="warning".*\} 1$/m;
    const hasSeries = async () =>
      series.test(await (await fetch(`http://${admin}/metrics`)).text());
    await waitFor('the metric', async () => (await hasSeries()) || undefined);
    expect(application.standbyCount('a')).to.equal(0);
    await follow((await groups('describe', 'custom')).out);
    await waitFor('standbys', async () => application?.standbyCount('a') === 3 || undefined);
    await waitFor('the end of the metric', async () => !(await hasSeries()) || undefined);
  });

  it('says that a described store turns off a takeover timeout', async () => {
    const options = { groupId: 'takeover', describedStores: ['store', 'cache'] };
    application = await new DrainApplication(address, options).start('a');
    const config = await groups('config', 'takeover', '--set', 'streams.takeover.timeout.ms=4000');
    expect(config.out).to.match(
      /takeover\.timeout\.ms +4000 +group \(not used; a store has no changelog\)/,
    );
  });

  it('checks a listing against the description, and does not guess without one', async () => {
    const list = async (groupId: string) =>
      (await groups('config', groupId, '--set', 'streams.movable.stores=store,cahce')).err;
    application = new DrainApplication(address, { groupId: 'silent' });
    await application.join('a');
    expect(await list('silent')).to.equal('');
    await application.stop();
    const options = { groupId: 'described', describedStores: ['store', 'cache'] };
    application = new DrainApplication(address, options);
    await application.join('a');
    expect(await list('described')).to.contain(
      'lists "cahce", but the application has no store of that name. Did you mean "cache"',
    );
  });
});
