import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import { systemClock } from '../../src/lib/clock.ts';
import { FakeCluster } from '../support/fake-kafka/fake-cluster.ts';
import { FakeDeployment } from '../support/gateway/fake-deployment.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { projectRoot } from '../support/oracle.ts';
import { metricNames, parseSamples } from '../support/server/metric-samples.ts';
import { waitFor } from '../support/wait-for.ts';

type Dashboard = {
  readonly panels: readonly { readonly targets?: readonly { readonly expr: string }[] }[];
  readonly templating: { readonly list: readonly { readonly query: string }[] };
};

const docsFile = (name: string) => join(projectRoot, 'docs', name);
const readDocs = (name: string) => readFileSync(docsFile(name), 'utf8');

function promtool(args: readonly string[], input = ''): void {
  const { error, status, stdout, stderr } = spawnSync('promtool', args, {
    input,
    encoding: 'utf8',
    timeout: 50_000,
  });
  if (error) throw new Error('Cannot run promtool; install Prometheus', { cause: error });
  expect(status, stdout + stderr).to.equal(0);
}

/** Lists the metrics and label values that queries select but a scrape does not contain. */
function unknownSelectors(queries: string, scraped: string): string[] {
  const known = [...metricNames(scraped), ...Object.keys(parseSamples(scraped))];
  const selectors = queries.matchAll(/\b((?:headgate|process|nodejs)_\w+)(\{.*?\})?/g);
  return [...selectors].flatMap(([, name = '', matchers = '']) => {
    const series = known.filter((candidate) => candidate.split('{')[0] === name);
    if (series.length === 0) return [name];
    // Values that start with $ are dashboard variables.
    return [...matchers.matchAll(/(\w+)[=!~]+"([^$"]+)"/g)]
      .flatMap(([, label, values = '']) => values.split('|').map((value) => `${label}="${value}"`))
      .filter((pair) => !series.some((candidate) => candidate.includes(pair)))
      .map((pair) => `${name}{${pair}}`);
  });
}

/** Scrapes an instance of the Kafka store that has lost a broker, for the series that only it has. */
async function scrapeKafkaStore(): Promise<string> {
  const deployment = await FakeDeployment.open({ 'upstream.metadata.poll.ms': '500' });
  try {
    const { adminUrl } = await deployment.start();
    const { cluster } = deployment;
    await cluster.add(systemClock, 3);
    const nodes = cluster.nodes();
    cluster.nodes = () => nodes;
    await cluster.broker(3).stop();
    return await waitFor('the unreachable broker', async () => {
      const text = await (await fetch(`${adminUrl}/metrics`)).text();
      return text.includes('reason="unreachable"} 1') ? text : undefined;
    });
  } finally {
    await deployment.close();
  }
}

describe('monitoring', function () {
  this.timeout(60_000);
  const alerts = readDocs('monitoring/alerts.yml');
  const dashboard: Dashboard = JSON.parse(readDocs('monitoring/dashboard.json'));
  const queries = dashboard.panels.flatMap(({ targets = [] }) => targets.map(({ expr }) => expr));
  let folder: string;

  before(() => {
    folder = mkdtempSync(join(tmpdir(), 'headgate-'));
  });

  after(async () => {
    await HeadgateProcess.killAll();
    rmSync(folder, { recursive: true, force: true });
  });

  it('has a passing unit test and a manual entry for every alert', () => {
    promtool(['check', 'rules', '--lint-fatal', docsFile('monitoring/alerts.yml')]);
    promtool(['test', 'rules', docsFile('monitoring/alerts.test.yml')]);
    const alertsIn = (text: string) => new Set(text.match(/\bHeadgate[A-Z]\w+/g));
    expect(alertsIn(readDocs('monitoring/alerts.test.yml'))).to.deep.equal(alertsIn(alerts));
    expect(alertsIn(readDocs('monitoring.md'))).to.deep.equal(alertsIn(alerts));
  });

  it('has valid PromQL in every dashboard panel', () => {
    const rules = queries.map((query, index) => ({
      record: `query_${index}`,
      expr: query.replaceAll('$__rate_interval', '1m'),
    }));
    const file = join(folder, 'dashboard-rules.json');
    writeFileSync(file, JSON.stringify({ groups: [{ name: 'dashboard', rules }] }));
    promtool(['check', 'rules', file]);
  });

  it('serves conventional metrics and health, but no group routes, on metrics.port', async () => {
    const headgate = HeadgateProcess.serveWithDefaults(
      join(folder, 'standalone'),
      ...['--set', 'metrics.port=0'],
    );
    await headgate.ready();
    const { address } = JSON.parse(await headgate.waitForLine(headgate.err, /Serving metrics/));
    const text = await (await fetch(`http://${address}/metrics`)).text();
    promtool(['check', 'metrics'], text);
    expect(new Set(metricNames(text).map((name) => name.split('_')[0]))).to.have.keys(
      'headgate',
      'nodejs',
      'process',
    );
    expect((await fetch(`http://${address}/health/ready`, { method: 'HEAD' })).status).to.equal(
      200,
    );
    expect((await fetch(`http://${address}/groups`)).status).to.equal(404);
    expect(await headgate.kill('SIGTERM')).to.equal(0);
  });

  describe('of a gateway with default settings', () => {
    const members: ScriptedMember[] = [];
    let cluster: FakeCluster;
    let admin: string;
    let scraped: string;
    let scrapedWithKafkaStore: string;

    const scrape = async () => (await fetch(`http://${admin}/metrics`)).text();
    const waitForSample = (series: string, value: number) =>
      waitFor(
        `${series} to be ${value}`,
        async () => parseSamples(await scrape())[series] === value || undefined,
      );

    before(async () => {
      cluster = await FakeCluster.open(systemClock, 2);
      cluster.setTopic('in', 2);
      const headgate = HeadgateProcess.serveWithDefaults(
        join(folder, 'gateway'),
        ...['--upstream', `127.0.0.1:${cluster.broker(1).port}`, '--admin-port', '0'],
      );
      const address = await headgate.ready();
      ({ admin } = JSON.parse(await headgate.waitForLine(headgate.err, /"admin":/)));
      const joinGroup = async (groupId: string, topic: string) => {
        const member = await ScriptedMember.connect({
          ...address,
          groupId,
          topics: [topic],
          rebalanceTimeoutMs: 100,
        });
        members.push(member);
        await member.join();
        return member;
      };
      const receiveAllTasks = (member: ScriptedMember) =>
        waitFor('both tasks', async () => {
          await member.acknowledge();
          return member.owned.activeTasks[0]?.partitions.length === 2 || undefined;
        });

      await joinGroup('stuck', 'missing');
      await joinGroup('a"} 1\n\nb\\', 'missing');
      const first = await joinGroup('orders', 'in');
      await receiveAllTasks(first);
      const second = await joinGroup('orders', 'in');
      // The first member never revokes its task, so it times out.
      await waitFor('the removal', async () => {
        await second.heartbeat();
        return (await first.heartbeat()).errorCode || undefined;
      });
      await receiveAllTasks(second);
      await waitForSample('headgate_rebalance_duration_seconds_count', 2);
      await waitForSample('headgate_group_members{group="orders"}', 1);
      scraped = await scrape();
      scrapedWithKafkaStore = await scrapeKafkaStore();
    });

    after(async () => {
      for (const member of members) member.close();
      await cluster.stop();
    });

    it('reports a stuck group, a timeout, the moves and the store', () => {
      const samples = parseSamples(scraped);
      expect(samples).to.include({
        'headgate_member_removals_total{reason="rebalanceTimeout"}': 1,
        headgate_completed_task_moves_total: 2,
        headgate_group_rebalancing_max_seconds: 0,
        headgate_upstream_reachable: 1,
      });
      for (const series of [
        'headgate_group_state_max_seconds{state="NotReady"}',
        'headgate_rebalance_duration_seconds_sum',
        'headgate_journal_size_bytes',
        'headgate_store_size_bytes',
        'headgate_store_available_bytes',
      ]) {
        expect(samples[series], series).to.be.above(1);
      }
      expect(samples).to.include({
        'headgate_group_findings{group="stuck",kind="missingTopics",severity="error"}': 1,
        'headgate_group_members{group="orders"}': 1,
      });
    });

    it('exports only metrics that promtool accepts', () => {
      expect(parseSamples(scraped)).to.include({ headgate_members: 3 });
      promtool(['check', 'metrics'], scraped);
      promtool(['check', 'metrics'], scrapedWithKafkaStore);
    });

    it('exports every metric and label value that the alerts and the dashboard select', () => {
      const variables = dashboard.templating.list.map(({ query }) => query);
      // A finding has a series only while it lasts, so its kind is checked against the manual.
      const findings = Array.from(
        readDocs('reference/diagnosis.md').matchAll(/^\| `(\w+)` \| (?:info|warning|error)/gm),
        ([, kind]) => `\nheadgate_group_findings{kind="${kind}"} 1`,
      );
      expect(
        unknownSelectors(
          [alerts, ...queries, ...variables].join('\n'),
          scraped + scrapedWithKafkaStore + findings.join(''),
        ),
      ).to.deep.equal([]);
      const misspelled = ['headgate_shard', 'headgate_shards{state="Active"}'];
      expect(unknownSelectors(misspelled.join(' + '), scraped)).to.deep.equal(misspelled);
    });

    it('exports exactly the metrics that the manual lists', () => {
      const documented = new Set(readDocs('reference/metrics.md').match(/\bheadgate_\w+/g));
      const exported = new Set(metricNames(scraped + scrapedWithKafkaStore));
      expect([...exported].filter((name) => !/^(nodejs|process)_/.test(name))).to.have.members([
        ...documented,
      ]);
    });

    it('reports the loss of one broker, and then of the cluster', async () => {
      await waitForSample('headgate_upstream_brokers{state="healthy"}', 2);
      // The cluster keeps listing the broker, as when only the gateway's path to it fails.
      const metadata = { brokers: cluster.nodes(), clusterId: 'fake-cluster' };
      cluster.broker(1).on('Metadata', () => metadata);
      await cluster.broker(2).stop();
      await waitForSample('headgate_upstream_brokers{state="suspect"}', 1);
      await waitForSample('headgate_upstream_reachable', 1);
      await cluster.broker(1).stop();
      await waitForSample('headgate_upstream_reachable', 0);
    });
  });
});
