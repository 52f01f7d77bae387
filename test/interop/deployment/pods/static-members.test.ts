import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { GroupStateResponse, JournalResponse } from '../../../../src/admin/views.ts';
import { extendedSuite } from '../../../support/extended.ts';
import { Cluster } from '../../../support/kubernetes/cluster.ts';
import { projectRoot } from '../../../support/oracle.ts';
import { createAuthority } from '../../../support/security/certificates.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { Progress } from './progress.ts';
import { commandsOf, createVolumes, requireCluster, startWithBroker } from './set-up.ts';

const APP = 'inventory';
const MANIFEST = 'docs/examples/deployment/static-application.yaml';
const PODS = [0, 1, 2].map((ordinal) => `${APP}-${ordinal}`);
const IN_HEADGATE = 'kubectl exec deployment/headgate --';

extendedSuite('the StatefulSet of static members on a Kubernetes cluster', function () {
  this.timeout(900_000);
  let cluster: Cluster;
  let progress: Progress;

  before(async function () {
    requireCluster(this);
    cluster = new Cluster();
    progress = new Progress(cluster.logs);
    await startWithBroker(cluster, progress, createAuthority(), [APP]);
    await cluster.shell(commandsOf('deployment', 'helm install'));
    await createVolumes(cluster, PODS);
  });

  after(() => cluster?.stop());

  async function read<T>(route: string): Promise<T> {
    const url = `http://127.0.0.1:10093/groups/${APP}/${route}`;
    return JSON.parse(await cluster.shell(`${IN_HEADGATE} curl --silent --fail '${url}'`));
  }

  /** Waits until each pod has its share of the tasks and standbys, and returns the pods' identities. */
  async function balanced() {
    await cluster.shell(`kubectl rollout status statefulset/${APP}`);
    const poll = async () => {
      const { state, members } = await read<GroupStateResponse>('state');
      const hasShares = members.every(
        ({ assigned }) => assigned.active.length === 2 && assigned.standby.length === 2,
      );
      return state === 'Stable' && members.length === PODS.length && hasShares && members;
    };
    return (await waitFor('even shares', poll, progress.waiting(APP)))
      .map(({ instanceId, processId, clientTags }) => ({ instanceId, processId, clientTags }))
      .sort((a, b) => String(a.instanceId).localeCompare(String(b.instanceId)));
  }

  it('restarts with exact output, and hands each task to a standby without waiting for a timeout', async () => {
    const manifest = readFileSync(join(projectRoot, MANIFEST), 'utf8');
    const [configure] = /headgate groups config .*/.exec(manifest) ?? expect.fail('No command');
    await cluster.shell(`${IN_HEADGATE} ${configure}; kubectl apply -f ${MANIFEST}`);
    const before = await balanced();
    const node = await cluster.shell(`kubectl get pod ${PODS[0]} -o 'jsonpath={.status.hostIP}'`);
    expect(before).to.containSubset(
      PODS.map((pod) => ({ instanceId: `${pod}-1`, clientTags: { node: node.trim() } })),
    );
    await progress.catchUp(APP, 0);

    const startMs = Date.now();
    await cluster.shell(`kubectl rollout restart statefulset/${APP}`);
    expect(await balanced()).to.deep.equal(before);
    const waitMs = await progress.catchUp(APP, startMs);
    const fullRestorations = progress
      .events('restore', startMs)
      .filter(({ offset }) => offset === 0);
    console.log(`      longest wait: ${(waitMs / 1_000).toFixed(1)} s`);
    const { entries } = await read<JournalResponse>('journal?limit=1000');
    const lines = entries.filter(({ atMs }) => atMs >= startMs).flatMap(({ because }) => because);
    expect(
      {
        starts: progress.events('start', startMs).length,
        removals: lines.flatMap((line) => /was removed because ([^;]*)/.exec(line)?.[1] ?? []),
        fullRestorations,
      },
      lines.join('\n'),
    ).to.deep.equal({
      starts: 3,
      removals: PODS.map(() => 'the group has a takeover timeout'),
      fullRestorations: [],
    });
  });
});
