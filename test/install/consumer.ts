// Compiled and run in a default npm project outside the checkout, as CommonJS and as an ES module.

import { startCoordinator } from 'headgate';
import { connectAdmin } from 'headgate/client';

export type Assignors = typeof import('headgate/assignor');
export type DescriptionPlugins = typeof import('headgate/description');

async function main(): Promise<void> {
  const settings = { port: 0, 'admin.port': 0, store: 'memory' };
  const coordinator = await startCoordinator({ settings });
  const admin = await connectAdmin({ bootstrap: coordinator.bootstrap });
  await admin.createTopic('in');
  admin.close();
  await coordinator.close();
  console.log('done');
}

void main();
