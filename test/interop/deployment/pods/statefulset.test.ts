import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { GroupStateResponse } from '../../../../src/admin/views.ts';
import { roomForTasks } from '../../../support/assignors/volume-room.ts';
import { extendedSuite } from '../../../support/extended.ts';
import { Cluster } from '../../../support/kubernetes/cluster.ts';
import { createAuthority } from '../../../support/security/certificates.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { Progress } from './progress.ts';
import {
  commandsOf,
  createVolumes,
  FILLED_OFFSET,
  LARGE_STATE,
  requireCluster,
  startWithBroker,
  VOLUMES_FOLDER,
} from './set-up.ts';

const APP = 'ledger';
const SET = `statefulset/${APP}`;
const MANIFEST = 'docs/examples/deployment/direct-statefulset.yaml';
const PAGE = 'examples/deployment/README';
const TASKS = 6;
/** The pods do not divide the tasks, so the assignor has to choose those with the larger share. */
const PODS = 4;
const STOP_MS_MAX = 20_000;
/** The library logs one of these about a copy that may be stale. */
const STALE_COPY = /is discarded and restored|is set aside in|may be stale/;

extendedSuite('the StatefulSet that drains on a Kubernetes cluster, with large state', function () {
  this.timeout(900_000);
  // Each test continues from the previous one.
  this.bail(true);
  let cluster: Cluster;
  let progress: Progress;
  /** The most task directories that each volume has had. */
  const peaks = new Map<string, number>();

  before(async function () {
    requireCluster(this);
    cluster = new Cluster();
    progress = new Progress(cluster.logs);
    await startWithBroker(cluster, progress, createAuthority(), [APP]);
    await cluster.shell(commandsOf('deployment', 'helm install'));
    await createVolumes(cluster, ['a', 'b', 'c', 'd']);
    // Four JVMs on one small node start more than 3 s apart, for which the manual advises this config.
    await cluster.shell(
      `kubectl exec deployment/headgate -- headgate groups config ${APP} --set streams.initial.rebalance.delay.ms=10000`,
    );
    const edits = `${LARGE_STATE}; s/replicas: 3/replicas: ${PODS}/`;
    await cluster.shell(`kubectl apply -f <(sed '${edits}' ${MANIFEST})`);
    const isFilled = () => progress.events('output').some(({ offset }) => offset > FILLED_OFFSET);
    await waitFor('the state', isFilled, progress.waiting(APP));
    await balanced(PODS);
  });

  afterEach('no copy counts as stale', () => {
    expect(cluster.logs.read().filter(({ text }) => STALE_COPY.test(text))).to.deep.equal([]);
  });

  after(() => cluster?.stop());

  async function sampleVolumes(): Promise<void> {
    const listed = await cluster.shell(`echo ${VOLUMES_FOLDER}/*/state/${APP}/*_*`);
    const volumes = listed.match(/\w+(?=\/state\/)/g) ?? [];
    for (const volume of volumes) {
      const count = volumes.filter((other) => other === volume).length;
      peaks.set(volume, Math.max(peaks.get(volume) ?? 0, count));
    }
  }

  /** Waits until this many pods have their share of the tasks, and checks the output. */
  async function balanced(pods: number): Promise<void> {
    await cluster.shell(`kubectl rollout status ${SET}`);
    const curl = `curl --silent --fail http://127.0.0.1:10093/groups/${APP}/state`;
    const hasShares = async () => {
      const { state, members }: GroupStateResponse = JSON.parse(
        await cluster.shell(`kubectl exec deployment/headgate -- ${curl}`),
      );
      const shares = members.filter(
        ({ assigned }) => Math.abs(assigned.active.length - TASKS / pods) < 1,
      );
      return state === 'Stable' && shares.length === pods && members.length === pods;
    };
    await waitFor('even shares', hasShares, progress.waiting(APP));
    await progress.catchUp(APP, 0);
    // Kafka Streams keeps a directory for at least ten minutes, so a sample after each step sees the peak.
    await sampleVolumes();
    console.log(`      most task directories so far: ${[...peaks.values()].join(', ')}`);
  }

  async function scale(pods: number): Promise<void> {
    await cluster.shell(`kubectl scale ${SET} --replicas=${pods}`);
    const hasCount = async () => (await cluster.pods(APP)).length === pods;
    await waitFor(`${pods} pods`, hasCount, progress.waiting(APP));
  }

  const setPolicy = (policy: string) =>
    cluster.shell(commandsOf(PAGE, '--cascade=orphan').replace('Parallel', policy));
  const activeTasksAtStops = (sinceMs: number) =>
    progress.events('stop', sinceMs).map(({ activeTasks }) => activeTasks);

  it('restarts with exact output, and pauses no task for 5 s', async () => {
    const startMs = Date.now();
    await cluster.shell(`kubectl rollout restart ${SET}`);
    await balanced(PODS);
    const waitMs = await progress.catchUp(APP, startMs);
    console.log(`      longest wait: ${waitMs} ms; drains: ${progress.drainsMs(startMs)} ms`);
    expect(activeTasksAtStops(startMs)).to.deep.equal(Array(PODS).fill(0));
    expect(waitMs).to.be.at.most(5_000);
  });

  it("has needed no more room on a volume than the manual's rule allows for", () => {
    expect(peaks.size).to.equal(PODS);
    expect(Math.max(...peaks.values())).to.be.at.most(roomForTasks(TASKS, PODS));
  });

  async function stopAndStart(): Promise<void> {
    const stopMs = Date.now();
    await scale(0);
    const startMs = Date.now();
    console.log(`      the stop took ${startMs - stopMs} ms`);
    expect(startMs - stopMs).to.be.at.most(STOP_MS_MAX);
    await scale(PODS);
    await balanced(PODS);
    const restorations = progress.events('restore', startMs);
    expect(new Set(restorations.map(({ partition }) => partition)).size).to.equal(TASKS);
    expect(restorations.filter(({ offset }) => offset === 0)).to.deep.equal([]);
  }

  it('scales to zero within 20 s, and starts without restoring a task from offset 0, eight times', async () => {
    for (let start = 0; start < 8; start++) await stopAndStart();
  });

  it('scales in by one pod and out again with exact output', async () => {
    const startMs = Date.now();
    await scale(PODS - 1);
    await balanced(PODS - 1);
    await scale(PODS);
    await balanced(PODS);
    console.log(`      longest wait: ${await progress.catchUp(APP, startMs)} ms`);
    expect(activeTasksAtStops(startMs)).to.deep.equal([0]);
  });

  it('changes its policy without replacing a pod or a claim, and keeps its replicas', async () => {
    const columns = 'custom-columns=:metadata.name,:metadata.uid,:metadata.deletionTimestamp';
    const identities = () => cluster.shell(`kubectl get pods,pvc -l app=${APP} -o ${columns}`);
    await setPolicy('OrderedReady');
    await scale(2);
    await balanced(2);
    const before = await identities();
    await setPolicy('Parallel');
    await balanced(2);
    const fields = "'jsonpath={.spec.podManagementPolicy} {.status.readyReplicas}'";
    expect(await cluster.shell(`kubectl get ${SET} -o ${fields}`)).to.equal('Parallel 2\n');
    expect(await identities()).to.equal(before);
  });

  it("deletes the local state of a removed pod too, with the manual's commands", async () => {
    await cluster.shell(commandsOf(PAGE, 'kubectl delete pvc'));
    expect(await cluster.shell('kubectl get pvc -o name')).to.equal('');
    await createVolumes(cluster, ['e', 'f', 'g', 'h']);
    await scale(PODS);
    await balanced(PODS);
  });

  it('stops and starts in the same way while each volume has only its own share', stopAndStart);

  /** @param variable An argument of `kubectl set env`. */
  async function restartAllWith(variable: string): Promise<void> {
    await scale(0);
    await cluster.shell(`kubectl set env ${SET} ${variable}`);
    await scale(PODS);
    await balanced(PODS);
  }

  it('keeps a store without a changelog through the restart of a pod', async () => {
    await restartAllWith('UNLOGGED_STORE=true');
    const startMs = Date.now();
    await progress.catchUp(APP, startMs);
    await cluster.shell(`kubectl delete pod ${APP}-1`);
    await balanced(PODS);
    console.log(`      longest wait: ${await progress.catchUp(APP, startMs)} ms`);
    expect(activeTasksAtStops(startMs)).to.be.deep.oneOf([[1], [2]]);
    // The logged count is exact, so the other has lost nothing if it stays behind by the same number.
    const differences = progress
      .events('output', startMs)
      .map(({ key, count, unloggedCount }) => `${key}: ${count - unloggedCount}`);
    expect([...new Set(differences)]).to.have.length(TASKS);
    await restartAllWith('UNLOGGED_STORE-');
  });

  it('stops a faulty version at once, and rolls back with exact output', async () => {
    await cluster.shell(`kubectl set env ${SET} DRAIN_SECONDS=faulty`);
    const hasFailed = () =>
      cluster.logs.read().some(({ text }) => text.includes('NumberFormatException'));
    await waitFor('a pod that fails', hasFailed, progress.waiting(APP));
    const commands = commandsOf(PAGE, 'kubectl rollout undo').replace('=3', `=${PODS}`);
    await cluster.shell(commands.replaceAll('deployment/payments', SET).replace('payments', APP));
    await balanced(PODS);
  });

  it('does not scale to zero within 20 s under OrderedReady', async () => {
    await setPolicy('OrderedReady');
    // The controller would otherwise wait for minReadySeconds before it stops a pod.
    await cluster.shell(
      `kubectl wait ${SET} --for='jsonpath={.status.availableReplicas}=${PODS}' --timeout=2m`,
    );
    const stopMs = Date.now();
    await cluster.shell(`kubectl scale ${SET} --replicas=0`);
    await sleep(STOP_MS_MAX);
    expect(progress.events('restore', stopMs), 'the warm-ups of a drain').not.to.be.empty;
    expect(await cluster.pods(APP)).not.to.be.empty;
  });
});
