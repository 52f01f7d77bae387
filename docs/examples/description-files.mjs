// A topology description plugin that keeps one JSON file per group and topology epoch.
// See docs/reference/topology-descriptions.md#custom-stores.

import { createHash, randomUUID } from 'node:crypto';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

let root = '';

/**
 * Clients choose the group id, so it is hashed instead of being used as a path.
 *
 * @param {string} groupId
 */
function folderOf(groupId) {
  return join(root, createHash('sha256').update(groupId).digest('hex'));
}

/** @type {import('headgate/description').TopologyDescriptionPlugin} */
export default {
  configure(settings) {
    root = join(settings['data.dir'] ?? '.', 'topologies');
  },

  async setTopology(groupId, topologyEpoch, description) {
    const folder = folderOf(groupId);
    await mkdir(folder, { recursive: true });
    // Renaming is atomic, so a reader never sees part of a file.
    const temporary = join(folder, randomUUID());
    await writeFile(temporary, JSON.stringify(description), { flush: true });
    await rename(temporary, join(folder, `${topologyEpoch}.json`));
  },

  getTopology(groupId, topologyEpoch) {
    const file = join(folderOf(groupId), `${topologyEpoch}.json`);
    return readFile(file, 'utf8').then(JSON.parse, (error) => {
      if (error.code === 'ENOENT') return null;
      throw error;
    });
  },

  deleteTopology(groupId) {
    return rm(folderOf(groupId), { recursive: true, force: true });
  },
};
