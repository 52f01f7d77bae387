/** The rows in which an application fails over to a cluster that MirrorMaker has kept up to date. */

import { setTimeout as sleep } from 'node:timers/promises';
import {
  type CoordinatorKind,
  RoundApplication,
} from '../../../test/interop/lost-state/round-application.ts';
import type { Site } from '../../../test/interop/lost-state/site.ts';
import { EACH_ONCE, MirroredClusters, SHIFT } from '../../../test/interop/mirrored-clusters.ts';
import { compare } from './judge.ts';
import type { Cell, Row } from './row.ts';

/** MirrorMaker looks for groups, and translates their offsets, every two seconds here. */
const SYNC_MARGIN_MS = 15_000;

function applicationOn(site: Site, id: string, mode: CoordinatorKind): RoundApplication {
  return new RoundApplication(id, site, { mode, guarantee: 'at-least-once' }, { shape: 'keyed' });
}

/**
 * Waits until MirrorMaker has had its chance to translate an application's offset. An ordinary
 * consumer group commits that offset later, so a MirrorMaker that does not work is an error.
 */
async function awaitSync(clusters: MirroredClusters, id: string, offset: number): Promise<void> {
  const [witness, topic] = [`witness-${offset}-${id}`, `${id}-in`];
  await clusters.call(clusters.primary, 'join', { name: witness, group: witness, topic });
  await clusters.reaches(clusters.spare, witness, { [`${topic}-0`]: offset });
  await clusters.call(clusters.primary, 'leave', { name: witness });
  await sleep(SYNC_MARGIN_MS);
}

async function prepareFailover(
  clusters: MirroredClusters,
  id: string,
  modes: { readonly first: CoordinatorKind; readonly last: CoordinatorKind },
): Promise<void> {
  let app = applicationOn(clusters.primary, id, modes.first);
  await clusters.finishOne(app, ['a']);
  if (modes.first !== modes.last) {
    await clusters.reaches(clusters.primary, id, { [`${app.input}-0`]: SHIFT + 1 });
    await awaitSync(clusters, id, 1);
    await app.stopAll();
    app = applicationOn(clusters.primary, id, modes.last);
    await app.start('a');
  }
  await clusters.commitAnother(app);
  await awaitSync(clusters, id, 2);
  await clusters.leaveUnread(app, { finished: 1, committed: 1 });
}

function failoverRow(id: string, title: string, migrates: boolean): Row {
  return {
    id,
    title,
    async prepare(rig, applicationIds) {
      const clusters = await MirroredClusters.start(rig.cleanUps);
      for (const applicationId of applicationIds) await clusters.createShiftedTopics(applicationId);
      await clusters.startMirrorMaker();
      const preparations: Promise<void>[] = [];
      return async (mode, applicationId): Promise<Cell> => {
        if (migrates && mode === 'classic')
          return { verdict: 'does not apply', evidence: 'A classic group has not migrated.' };
        const modes = { first: migrates ? 'classic' : mode, last: mode } as const;
        const preparation = prepareFailover(clusters, applicationId, modes);
        preparations.push(preparation);
        await preparation;
        // A failover begins with stopping MirrorMaker, which the row's other cells share.
        await Promise.allSettled(preparations);
        await clusters.stopMirrorMaker();
        const app = applicationOn(clusters.spare, applicationId, mode);
        // The manual's failover confirms the offsets, because the changelogs have stayed behind.
        const confirmation = ['reset-offsets', applicationId, '--all-topics', '--to-current'];
        if (app.isOnHeadgate) await app.headgate('groups', ...confirmation, '--execute');
        return compare(await clusters.failOver(app), EACH_ONCE);
      };
    },
  };
}

export const FAILOVERS: readonly Row[] = [
  failoverRow(
    'mirrored',
    "An application without repartition topics or windows fails over with MirrorMaker's offsets",
    false,
  ),
  failoverRow(
    'migrated',
    'Such an application fails over after its migration from the classic protocol',
    true,
  ),
];
