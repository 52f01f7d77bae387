// Type-checked and run in a project outside the checkout. It must print nothing and exit by itself.

import assert from 'node:assert/strict';

/** @typedef {typeof import('headgate/assignor')} AssignorTypes */

const processState = () => ({
  listeners: process.eventNames().map((name) => [name, process.listenerCount(name)]),
  globals: Object.getOwnPropertyNames(globalThis),
  environment: { ...process.env },
});

process.env.HEADGATE_UNKNOWN_SETTING = 'would be rejected if the environment were read';
const stateBefore = processState();
const { startCoordinator } = await import('headgate');
const { ClientError, connectAdmin, joinGroup } = await import('headgate/client');

const settings = { port: 0, 'admin.port': 0, store: 'memory' };
const [first, second] = await Promise.all([
  startCoordinator({ settings }),
  startCoordinator({ settings }),
]);
const usedPort = first.bootstrap.split(':')[1];
await assert.rejects(startCoordinator({ settings: { ...settings, port: usedPort } }), {
  name: 'ListenError',
});

const admin = await connectAdmin({ bootstrap: first.bootstrap });
await admin.createTopic('in');
const member = await joinGroup({
  bootstrap: second.bootstrap,
  groupId: 'g',
  subtopologies: [{ subtopologyId: '0', sourceTopics: ['in'] }],
  onAssigned() {},
  onRevoked() {},
  onLost() {},
});
await assert.rejects(admin.describeGroup('g'), ClientError);
// @ts-expect-error An offset is a bigint.
await assert.rejects(member.commit([{ topic: 'in', partition: 0, offset: 1 }]), TypeError);
assert.deepEqual(processState(), stateBefore);

const metrics = await (await fetch(`http://${first.adminAddress}/metrics`)).text();
assert.match(metrics, /headgate_build_info/);
assert.doesNotMatch(metrics, /nodejs_/);

await member.close();
admin.close();
await Promise.all([first.close(), first.close(), second.close()]);
assert.deepEqual(
  process.getActiveResourcesInfo().filter((type) => type === 'Timeout'),
  [],
);
