import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { extendedSuite } from '../../../support/extended.ts';
import { Cluster } from '../../../support/kubernetes/cluster.ts';
import { createAuthority } from '../../../support/security/certificates.ts';
import { waitFor } from '../../../support/wait-for.ts';
import { Progress } from './progress.ts';
import {
  commandsOf,
  evictPod,
  FILLED_OFFSET,
  LARGE_STATE,
  requireCluster,
  startWithBroker,
} from './set-up.ts';

const APP = 'payments';
const MANIFEST = 'docs/examples/deployment/direct-application.yaml';
const GROUPS = 'kubectl exec deployment/headgate -- headgate groups';
/** These are `sed` commands for the manifest. */
const TWO_THREADS = 's/^\\( *\\)application.id=.*/&\\n\\1num.stream.threads=2/';
const SINGLE_REPLICA_WITH_SLEEP = [
  's/replicas: 3/replicas: 1/',
  's/^\\( *\\)image: .*/&\\n\\1lifecycle: { preStop: { sleep: { seconds: 30 } } }/',
  's/terminationGracePeriodSeconds: 600/terminationGracePeriodSeconds: 630/',
];

extendedSuite(
  'the recipe for a new application on a Kubernetes cluster, with large state',
  function () {
    this.timeout(900_000);
    // Each test continues from the previous one.
    this.bail(true);
    let cluster: Cluster;
    let progress: Progress;

    before(async function () {
      requireCluster(this);
      cluster = new Cluster();
      progress = new Progress(cluster.logs);
      await startWithBroker(cluster, progress, createAuthority(), [APP]);
      await cluster.shell(commandsOf('deployment', 'helm install'));
      await deploy(LARGE_STATE, TWO_THREADS);
      const isFilled = () => progress.events('output').some(({ offset }) => offset > FILLED_OFFSET);
      await waitFor('the state', isFilled, progress.waiting(APP));
      await progress.catchUp(APP, 0);
    });

    after(() => cluster?.stop());

    async function deploy(...edits: readonly string[]): Promise<void> {
      await cluster.shell(`
      kubectl apply -f <(sed '${edits.join(';')}' ${MANIFEST})
      kubectl rollout status deployment/${APP}`);
    }

    async function awaitPods(count: number, timeoutMs: number): Promise<void> {
      const startMs = Date.now();
      const hasCount = async () => (await cluster.pods(APP)).length === count;
      await waitFor(`${count} pods`, hasCount, { ...progress.waiting(APP), timeoutMs });
      console.log(
        `      ${count} pods remain after ${Math.round((Date.now() - startMs) / 1_000)} s`,
      );
    }

    it('rolls out two threads per pod without a group config, with exact output, and stops no pod with an active task', async () => {
      const startMs = Date.now();
      await cluster.shell(commandsOf('applications', 'kubectl rollout restart'));
      await awaitPods(3, 600_000);
      const waitMs = await progress.catchUp(APP, startMs);
      const stops = progress.events('stop', startMs);
      const drainsMs = progress.drainsMs(startMs);
      console.log(`      longest wait: ${waitMs} ms; drains: ${drainsMs.join(', ')} ms`);
      console.log(await cluster.shell(`${GROUPS} why ${APP}`));
      expect(stops.map(({ activeTasks }) => activeTasks)).to.deep.equal([0, 0, 0]);
      expect(Math.max(...drainsMs), 'the state must outlast the default timeout').to.be.above(
        20_000,
      );
    });

    it('scales to zero within a minute in the middle of a rollout, and rolls back with exact output', async () => {
      await cluster.shell(`kubectl rollout restart deployment/${APP}`);
      // The second new pod is created when the first old one begins to drain.
      await awaitPods(5, 180_000);
      await sleep(10_000);
      const startMs = Date.now();
      await cluster.shell(commandsOf('examples/deployment/README', 'kubectl rollout undo'));
      console.log(`      the commands took ${Date.now() - startMs} ms`);
      expect(await cluster.shell(`${GROUPS} why ${APP}`)).to.contain('while it was draining');
      await progress.catchUp(APP, 0);
    });

    it('ends every pod within a minute of the deletion', async () => {
      await cluster.shell(`kubectl delete deployment/${APP}`);
      await awaitPods(0, 60_000);
    });

    it('drains an evicted single replica whose preStop sleep covers the startup of its replacement', async () => {
      const remove = `kubectl delete deployment/${APP} --ignore-not-found --cascade=foreground`;
      await cluster.shell(remove);
      await deploy(TWO_THREADS, ...SINGLE_REPLICA_WITH_SLEEP);
      await progress.catchUp(APP, 0);
      const startMs = Date.now();
      await evictPod(cluster, APP);
      const stop = await waitFor(
        'the stop',
        () => progress.events('stop', startMs)[0],
        progress.waiting(APP),
      );
      const waitMs = await progress.catchUp(APP, startMs);
      console.log(`      longest wait: ${waitMs} ms; drain: ${progress.drainsMs(startMs)} ms`);
      expect(stop.activeTasks).to.equal(0);
      expect(progress.drainsMs(startMs)).to.have.length(1);
      await cluster.shell(remove);
    });

    it('keeps processing in a stopping pod while Headgate is down, and stops the others as the manual says', async () => {
      await cluster.shell(commandsOf('applications', MANIFEST));
      const isStable = async () =>
        (await cluster.shell(`${GROUPS} why ${APP}`)).includes('Healthy');
      await waitFor('a stable group', isStable, progress.waiting(APP));
      await cluster.shell(commandsOf('operations', 'replicas=0'));
      await cluster.shell(`kubectl scale deployment/${APP} --replicas=2`);
      // This outlasts the default timeout of the drain.
      await sleep(25_000);
      await progress.catchUp(APP, 0);
      await cluster.shell(commandsOf('examples/deployment/README', '--grace-period'));
      await awaitPods(1, 60_000);
    });
  },
);
