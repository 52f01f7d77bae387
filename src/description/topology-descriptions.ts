import type { Router } from '../../actors/router.ts';
import {
  descriptionState,
  mayHaveDescription,
} from '../../machines/description/description-state.ts';
import {
  beginDeletion,
  type DescriptionCommand,
  keepsTasksThroughRestart,
  recordEvent,
  recordUnloggedStores,
  validatePush,
} from '../../machines/description/operations.ts';
import { ApiError, type ErrorName } from '../../machines/model/errors.ts';
import type { Topology } from '../../machines/model/topology.ts';
import { requestSlicer } from '../lib/time-slicer.ts';
import { withTimeout } from '../lib/with-timeout.ts';
import type {
  DescriptionLookup,
  DescriptionPush,
  DescriptionService,
} from '../server/description-service.ts';
import { BuiltInStore } from './built-in-store.ts';
import { findUnloggedStores } from './describe-stores.ts';
import { type DescriptionHistory, type DescriptionReader, encodeVersion } from './history.ts';
import type { TopologyDescription, TopologyDescriptionPlugin } from './plugin-api.d.ts';
import { PluginCaller, type PluginCallerOptions } from './plugin-caller.ts';
import { fromWire, toWire } from './wire-format.ts';

export type DescriptionOptions = PluginCallerOptions & {
  readonly plugin: TopologyDescriptionPlugin;
  readonly bytesMax: number;
};

/**
 * How long a request that uploads a description waits for a custom plugin. Responses are sent in
 * request order, so a longer wait would delay the member's heartbeats.
 */
const PUSH_RESPONSE_WAIT_MS = 500;

/**
 * Stores, reads and deletes topology descriptions (KIP-1331).
 *
 * A plugin call cannot be atomic with a change to the group. Each change therefore first sets the
 * group's description state to `uncertain`, then calls the plugin, and then records the outcome. A
 * group has at most one change in progress.
 */
export class TopologyDescriptions implements DescriptionService, DescriptionReader {
  readonly #groups: Pick<Router, 'view' | 'decide'>;
  readonly #options: DescriptionOptions;
  readonly #caller: PluginCaller;
  readonly #builtIn: BuiltInStore | undefined;
  /** The changes in progress, by group id. The promises never reject. */
  readonly #changes = new Map<string, Promise<unknown>>();

  constructor(groups: Pick<Router, 'view' | 'decide'>, options: DescriptionOptions) {
    this.#groups = groups;
    this.#options = options;
    this.#caller = new PluginCaller(options);
    this.#builtIn = options.plugin instanceof BuiltInStore ? options.plugin : undefined;
  }

  async push({
    groupId,
    memberId,
    topologyEpoch,
    topologyDescription,
  }: DescriptionPush): Promise<void> {
    if (groupId === '' || memberId === '')
      throw new ApiError('INVALID_REQUEST', 'The group id and the member id must not be empty');
    const topology = await this.#decide(groupId, validatePush(memberId, topologyEpoch));
    const description = fromWire(topologyDescription);
    const stores = keepsTasksThroughRestart(this.#groups.view(groupId), memberId)
      ? findUnloggedStores(groupId, topology, description)
      : [];
    await this.#decide(groupId, recordUnloggedStores(topology, stores));
    const storing = this.#exclusively(groupId, async () => {
      await this.#refuseIfTooLarge(groupId, memberId, topology, description);
      await this.#store(groupId, memberId, topology, description);
      return true;
    });
    // The built-in store needs no timeout: a slow disk would delay heartbeats anyway.
    if (this.#builtIn !== undefined) await storing;
    else if (!(await withTimeout(this.#options.clock, PUSH_RESPONSE_WAIT_MS, storing))) {
      throw new ApiError(
        'REQUEST_TIMED_OUT',
        'The description is still being stored, and will be requested again if that fails',
      );
    }
  }

  async lookUp(groupId: string, topologyEpoch: number): Promise<DescriptionLookup> {
    const topology = this.#describedTopology(groupId);
    if (topology?.epoch !== topologyEpoch) return { status: 'NOT_STORED' };
    const result = await this.#caller.call('get', groupId, async () => {
      const description = await this.#options.plugin.getTopology(groupId, topologyEpoch);
      if (typeof description !== 'object') {
        throw new TypeError(
          `getTopology must resolve to a description object or null, found ${typeof description}`,
        );
      }
      return description === null ? null : toWire(description);
    });
    if (!result.ok) return { status: 'ERROR' };
    if (result.value !== null) return { status: 'AVAILABLE', description: result.value };
    const explanation = 'The plugin has lost the topology description';
    // If this write fails, the next lookup repeats it.
    this.#decide(groupId, recordEvent('INVALIDATED', { topology, explanation })).catch(() => {});
    return { status: 'NOT_STORED' };
  }

  async history(groupId: string): Promise<DescriptionHistory> {
    const topologyEpoch = this.#describedTopology(groupId)?.epoch;
    if (this.#builtIn !== undefined) {
      const versions = await this.#builtIn.versions(groupId, () => requestSlicer.turn());
      const current = versions.findLast((stored) => stored.topologyEpoch === topologyEpoch);
      return { versions, current: current?.version ?? null };
    }
    if (topologyEpoch === undefined) return { versions: [], current: null };
    const { status, description } = await this.lookUp(groupId, topologyEpoch);
    if (status === 'ERROR') throw new Error('The topology description plugin failed; see the log');
    if (description === undefined) return { versions: [], current: null };
    return {
      versions: [
        encodeVersion({
          version: 1,
          topologyEpoch,
          storedAtMs: null,
          description: fromWire(description),
        }),
      ],
      current: 1,
    };
  }

  /**
   * Deletes an empty group's descriptions and then calls `removeGroup`, which must fail if the
   * group has members.
   *
   * In standalone mode, a member that joins meanwhile keeps the group alive and is asked for the
   * description. In gateway mode, the join waits for the deletion to end, and gets a retriable error
   * after five seconds.
   *
   * @returns The result of `removeGroup`, a shard error, or GROUP_DELETION_FAILED if the plugin
   *   fails.
   */
  async deleteBefore(groupId: string, removeGroup: () => Promise<ErrorName>): Promise<ErrorName> {
    if (this.#changes.has(groupId)) await this.#changes.get(groupId);
    else {
      const group = this.#groups.view(groupId)?.group;
      if (group === undefined || !mayHaveDescription(group)) return removeGroup();
    }
    const result = await this.#exclusively(groupId, () => this.#delete(groupId, removeGroup)).catch(
      (error: unknown): ErrorName => {
        if (error instanceof ApiError) return error.error;
        this.#options.log.error({ err: error, groupId }, 'Cannot delete a topology description');
        return 'GROUP_DELETION_FAILED';
      },
    );
    // The built-in store fails when the group's shard unloads, and the next owner can serve a retry.
    const hasUnloaded = this.#groups.view(groupId) === undefined;
    return result === 'GROUP_DELETION_FAILED' && hasUnloaded ? 'NOT_COORDINATOR' : result;
  }

  /** Deletes the description of a deleted group, unless the group has been recreated. */
  async deleteAfter(groupId: string): Promise<void> {
    while (this.#changes.has(groupId)) await this.#changes.get(groupId);
    if (this.#groups.view(groupId) !== undefined) return;
    await this.#exclusively(groupId, () => this.#erase(groupId));
  }

  /** Waits for the changes in progress, then closes the plugin. */
  async close(): Promise<void> {
    await Promise.all(this.#changes.values());
    await this.#options.plugin.close?.();
  }

  async #refuseIfTooLarge(
    groupId: string,
    memberId: string,
    topology: Topology,
    description: TopologyDescription,
  ): Promise<void> {
    const { bytesMax } = this.#options;
    const bytes = Buffer.byteLength(JSON.stringify(description));
    if (bytes <= bytesMax) return;
    const explanation = `The topology description has ${bytes} bytes, but the limit is ${bytesMax} (topology.description.max.bytes)`;
    this.#caller.reportFailure('set', groupId, explanation);
    await this.#decide(groupId, recordEvent('TOO_LARGE', { topology, explanation, memberId }));
    throw new ApiError('STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED', explanation);
  }

  async #store(
    groupId: string,
    memberId: string,
    topology: Topology,
    description: TopologyDescription,
  ): Promise<void> {
    if (!(await this.#decide(groupId, recordEvent('OPERATION_BEGUN', { topology })))) {
      throw new ApiError('INVALID_REQUEST', "The group's topology has changed");
    }
    const result = await this.#caller.call('set', groupId, () =>
      this.#options.plugin.setTopology(groupId, topology.epoch, description),
    );
    if (result.ok) {
      const explanation = `The description of topology epoch ${topology.epoch} was stored`;
      await this.#decide(groupId, recordEvent('STORED', { topology, explanation, memberId }));
      return;
    }
    void result.lateCompletion?.then(() => this.#repair(groupId, topology.epoch));
    const explanation = `The topology description was not stored: ${result.reason}`;
    await this.#decide(
      groupId,
      recordEvent(result.permanent ? 'REFUSED' : 'FAILED', { topology, explanation, memberId }),
    );
    throw new ApiError('STREAMS_TOPOLOGY_DESCRIPTION_UPDATE_FAILED', result.reason);
  }

  async #delete(groupId: string, removeGroup: () => Promise<ErrorName>): Promise<ErrorName> {
    if (!(await this.#decide(groupId, beginDeletion))) return removeGroup();
    const versions = await this.#builtIn?.versions(groupId);
    if (!(await this.#erase(groupId))) return 'GROUP_DELETION_FAILED';
    await this.#decide(groupId, recordEvent('ERASED'));
    const error = await removeGroup();
    if (error !== 'NONE' && versions !== undefined) {
      // The group still exists, so restore its history. A member that joined in the meantime would
      // upload only the current description.
      await this.#decide(groupId, recordEvent('OPERATION_BEGUN'));
      await this.#builtIn?.restore(groupId, versions);
    }
    return error;
  }

  async #erase(groupId: string): Promise<boolean> {
    const result = await this.#caller.call('delete', groupId, () =>
      this.#options.plugin.deleteTopology(groupId),
    );
    if (!result.ok) void result.lateCompletion?.then(() => this.#repair(groupId, undefined));
    return result.ok;
  }

  /**
   * Handles a plugin call that finished after its deadline and may have overwritten a later change.
   * The description is marked as uncertain, or deleted if its group no longer exists.
   *
   * @param storedEpoch The topology epoch that the call stored, or undefined for a deletion.
   */
  async #repair(groupId: string, storedEpoch: number | undefined): Promise<void> {
    while (this.#changes.has(groupId)) await this.#changes.get(groupId);
    const currentEpoch = this.#describedTopology(groupId)?.epoch ?? -1;
    if (storedEpoch !== undefined && storedEpoch < currentEpoch) return;
    await this.#exclusively(groupId, async () => {
      try {
        await this.#decide(groupId, recordEvent('OPERATION_BEGUN'));
      } catch (error) {
        const isGroupGone = error instanceof ApiError && error.error === 'GROUP_ID_NOT_FOUND';
        if (!isGroupGone)
          this.#options.log.warn({ err: error, groupId }, 'Cannot record a late plugin call');
        else if (storedEpoch !== undefined) await this.#erase(groupId);
      }
    });
  }

  /** Returns the group's topology if its description is stored. */
  #describedTopology(groupId: string): Topology | undefined {
    const group = this.#groups.view(groupId)?.group;
    return group !== undefined && descriptionState(group) === 'stored' ? group.topology : undefined;
  }

  /**
   * Runs `change`, or rejects with a retriable error if the group already has a change in progress.
   */
  async #exclusively<T>(groupId: string, change: () => Promise<T>): Promise<T> {
    if (this.#changes.has(groupId))
      throw new ApiError(
        'COORDINATOR_LOAD_IN_PROGRESS',
        "The group's topology description is being changed",
      );
    const pending = change().finally(() => this.#changes.delete(groupId));
    this.#changes.set(groupId, Promise.allSettled([pending]));
    return pending;
  }

  async #decide<T>(groupId: string, command: DescriptionCommand<T>): Promise<T> {
    const result = await this.#groups.decide(groupId, 'topology description', command);
    if (result instanceof ApiError) throw result;
    return result;
  }
}
