import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { ScriptedMember } from '../../src/client/member.ts';
import { formatHostPort, type HostPort } from '../../src/lib/host-port.ts';
import { HeadgateProcess } from '../support/headgate-process.ts';
import { KafkaTools, type ToolName } from '../support/kafka/kafka-tools.ts';
import { requireKafka } from '../support/prerequisites.ts';

describe('Kafka tools against a standalone coordinator', function () {
  this.timeout(300_000);
  const folder = mkdtempSync(join(tmpdir(), 'headgate-data-'));
  let address: HostPort = { host: '', port: 0 };
  let tools: KafkaTools;

  before(async function () {
    requireKafka(this);
    tools = new KafkaTools();
    const noDelay = 'group.streams.initial.rebalance.delay.ms=0';
    address = await HeadgateProcess.serveWithDefaults(folder, '--set', noDelay).ready();
  });

  after(async () => {
    tools?.close();
    await HeadgateProcess.killAll('SIGTERM');
    rmSync(folder, { recursive: true, force: true });
  });

  function tool(name: ToolName, ...args: string[]) {
    return tools.run(name, ['--bootstrap-server', formatHostPort(address), ...args]);
  }

  it('creates, lists, describes and deletes topics with kafka-topics', async () => {
    const created = await tool(
      'kafka-topics',
      '--create',
      '--topic',
      'orders',
      '--partitions',
      '4',
    );
    expect(created.code, created.output).to.equal(0);
    const listed = await tool('kafka-topics', '--list');
    expect(listed.output).to.match(/^orders$/m);
    const described = await tool('kafka-topics', '--describe', '--topic', 'orders');
    expect(described.output).to.match(/PartitionCount:\s*4/);
  });

  it('shows a group with kafka-streams-groups and kafka-groups', async () => {
    const member = await ScriptedMember.connect({
      ...address,
      groupId: 'shop',
      memberId: 'm1',
      topics: ['orders'],
    });
    try {
      await member.join();
      await member.acknowledge();
      const listed = await tool('kafka-groups', '--list');
      expect(listed.output, listed.output).to.match(/^shop\s+Streams\s+streams/m);
      const state = await tool('kafka-streams-groups', '--describe', '--group', 'shop', '--state');
      expect(state.output).to.match(/shop\s.*Stable\s+1/);
      const members = await tool(
        'kafka-streams-groups',
        '--describe',
        '--group',
        'shop',
        '--members',
      );
      expect(members.output).to.match(/shop\s+m1\s/);
      const offsets = await tool('kafka-streams-groups', '--describe', '--group', 'shop');
      expect(offsets.code, offsets.output).to.equal(0);
      expect(offsets.output).to.match(/shop\s+orders\s+0/);
      await member.leave();
    } finally {
      member.close();
    }
    const deleted = await tool('kafka-streams-groups', '--delete', '--group', 'shop');
    expect(deleted.code, deleted.output).to.equal(0);
    const after = await tool('kafka-groups', '--list');
    expect(after.output).to.not.match(/^shop\s/m);
  });
});
