/** Probes of direct mode, on the wire and in the Java library. */

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'chai';
import type { RequestInput } from '../../src/wire/apis.ts';
import {
  decodeResponseFrame,
  encodeRequestFrame,
  encodeResponseFrame,
} from '../../src/wire/headers.ts';
import { takeAddedPartitions } from '../support/gateway/direct-frames.ts';
import { PARTITIONS, streamsJoin } from '../support/migration/scripted-members.ts';
import type { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';
import { type Build, SERVER_WAIT } from './build.ts';
import { RESOURCE_TYPE } from './scenario.ts';
import { readRoutes } from './server-probes.ts';
import { keysOf, type Probe } from './snapshot.ts';
import { withGateway } from './stored-data.ts';

type Heartbeat = RequestInput<typeof HEARTBEAT>;

const HEARTBEAT = 'StreamsGroupHeartbeat';
const HEADER = { correlationId: 1, clientId: 'app' };
/** How the released library ends a heartbeat: with the one tagged field 10000, whose value is 1. */
const LIBRARY_TAGS = Buffer.from('01904e0101', 'hex');
/** Field 9998, 9997 or 9999 can precede that one. */
const HOLDING_TAGS = Buffer.from('028e4e0101904e0101', 'hex');
const THROUGH_GATEWAY_TAGS = Buffer.from('028d4e0101904e0101', 'hex');
export const DRAIN_TAGS = Buffer.from('028f4e0101904e0101', 'hex');
/** Field 9999 of a response. Both forms mean that the drain is running. */
const DRAINING = '018f4e0100';
const DRAINING_AND_PROTECTED = '018f4e020001';
const NO_TAGS = Buffer.of(0);
const ALL_TASKS = [{ subtopologyId: '0', partitions: PARTITIONS }];
/** A property, a metric or a group of metrics, such as `headgate-loss-total`. */
const LIBRARY_NAME = /(?<=\/\/ )(?:headgate\.[a-z.]+|(?:headgate|direct)-[a-z-]+|__[a-z.]+__)$/gm;

export const DIRECT_PROBES: Record<string, Probe> = {
  'direct-mode': async (build) => ({
    lending: await observeMember(build, true),
    notLending: await observeMember(build, false),
  }),
  'java-library': probeLibrary,
};

/** Lists the public signatures, constants and names in the jar that Maven has built in a checkout. */
async function probeLibrary({ root }: Build) {
  const { version } = JSON.parse(await readFile(join(root, 'package.json'), 'utf8'));
  const jar = join(root, `src/java/target/headgate-streams-${version}.jar`);
  const files = (await runJdkTool('jar', '--list', '--file', jar)).split('\n');
  const names = files.flatMap((file) => /^(.*)\.class$/.exec(file)?.[1] ?? []);
  const listing = await runJdkTool('javap', '-verbose', '-constants', '-cp', jar, ...names);
  const classes = listing.split(/^Classfile /m).flatMap((text) => {
    const [, declaration = '', name] =
      /^(public .*?(?:class|interface) (\S+).*)$/m.exec(text) ?? [];
    // The classes of a subpackage are public only for the library itself.
    if (name === undefined || name.startsWith('io.headgate.streams.stores.')) return [];
    const observed = {
      supertypes: new Set(declaration.split(name)[1]?.match(/[\w$]+\.[\w$.]+/g)),
      members: new Set(text.match(/(?<=^ {2})(?:public|protected) .*(?=;$)/gm)),
      classFileVersion: /major version: (\d+)/.exec(text)?.[1],
    };
    return [[name, observed]];
  });
  return {
    coordinates: files.flatMap((file) => /^META-INF\/maven\/(.*)\/pom\.xml$/.exec(file)?.[1] ?? []),
    classes: Object.fromEntries(classes),
    names: new Set(listing.match(LIBRARY_NAME)),
  };
}

async function runJdkTool(tool: string, ...args: string[]): Promise<string> {
  const options = { maxBuffer: 2 ** 26 };
  return (await promisify(execFile)(tool, ['-J-XX:TieredStopAtLevel=1', ...args], options)).stdout;
}

/** Observes the heartbeats of a member that has all tasks, with and without the library's field. */
function observeMember(build: Build, isLending: boolean) {
  return withGateway((settings, _, kafka) =>
    build.serve(
      { ...settings, 'gateway.direct.commits.enable': `${isLending}` },
      async (server) => {
        const { client, admin } = server;
        const join = await exchange(client, streamsJoin({ processId: 'p' }), LIBRARY_TAGS);
        let { response } = join;
        const acknowledge = (activeTasks: typeof ALL_TASKS) => ({
          memberEpoch: response.memberEpoch,
          activeTasks,
          standbyTasks: [],
          warmupTasks: [],
        });
        const poll = async () => {
          if (response.activeTasks?.length) return true;
          ({ response } = await exchange(client, acknowledge([]), LIBRARY_TAGS));
          return false;
        };
        await waitFor('the tasks', poll, SERVER_WAIT);
        await exchange(client, acknowledge(ALL_TASKS), LIBRARY_TAGS);
        const { memberEpoch } = response;
        const direct = await exchange(client, { memberEpoch }, LIBRARY_TAGS);
        const members = ['groups', 'members', 'g', `--admin=${admin}`, '--json'];
        const views = isLending && {
          routes: await readRoutes(server, [
            '/groups/g/joined?clientId=app',
            '/groups/g/joined?clientId=unknown',
          ]),
          state: directKeys(await server.get('/groups/g/state')),
          members: directKeys(await server.get('/api/members?group=g')),
          membersCommand: directKeys(await build.json(members)),
        };
        // The response must name this membership, or the broker would reject the member's commits.
        // It is read now, because the end of the loan replaces it.
        const upstream = kafka.coordinator.groups.get('g');
        const placeholder = upstream?.members.map(({ memberId, request }) => ({
          generationId: upstream.generationId,
          memberId,
          instanceId: request.groupInstanceId,
        }));
        const holding = await exchange(client, { memberEpoch }, HOLDING_TAGS);
        const throughGateway = await exchange(client, { memberEpoch }, THROUGH_GATEWAY_TAGS);
        const plain = await exchange(client, { memberEpoch }, NO_TAGS);
        return {
          joinRequest: join.bytes.request,
          direct: direct.bytes,
          holding: holding.bytes,
          throughGateway: throughGateway.bytes,
          plain: plain.bytes,
          echo: await readEcho(client),
          placeholder,
          ...views,
          ...(!isLending && { drain: await observeDrain(client, memberEpoch) }),
          ...(!isLending && { stores: await observeStores(client) }),
        };
      },
    ),
  );
}

/** Returns the tagged fields that answer the only member's request for a drain, as it proceeds. */
async function observeDrain(client: WireClient, memberEpoch: number) {
  const seen = new Set<string>();
  const member = (first: Heartbeat, tags: Buffer) => {
    let request = first;
    let activeTasks = first.activeTasks ?? null;
    return async () => {
      const { response, fields } = await exchange(client, request, tags);
      activeTasks = response.activeTasks ?? activeTasks;
      const tasks = { activeTasks, standbyTasks: [], warmupTasks: [] };
      request = { memberId: first.memberId ?? 'm', memberEpoch: response.memberEpoch, ...tasks };
      seen.add(fields);
      return fields === DRAINING_AND_PROTECTED ? DRAINING : fields;
    };
  };
  const tasks = { activeTasks: ALL_TASKS, standbyTasks: [], warmupTasks: [] };
  const leaving = member({ memberEpoch, ...tasks }, DRAIN_TAGS);
  const staying = member({ ...streamsJoin({ processId: 'q' }), memberId: 'n' }, LIBRARY_TAGS);
  const changeFrom = (previous: string, ...others: (() => Promise<string>)[]) => {
    const poll = async () => {
      for (const heartbeat of others) await heartbeat();
      const fields = await leaving();
      return fields === previous ? undefined : fields;
    };
    return waitFor('the next state of the drain', poll, SERVER_WAIT);
  };
  const refusal = await leaving();
  await staying();
  const draining = await changeFrom(refusal);
  return {
    // The size and the message that follows the state may change.
    refused: refusal.replace(/^(.{6})(?:[89a-f].)?..(..).+/, '$1 SIZE $2 MESSAGE'),
    draining,
    safe: await changeFrom(draining, staying),
    ...(seen.has(DRAINING_AND_PROTECTED) && { protected: DRAINING_AND_PROTECTED }),
  };
}

/** Returns the field with the movable stores, and those that a report adds to the command in a refused drain. */
async function observeStores(client: WireClient) {
  const configs = [{ name: 'streams.movable.stores', value: 'a,b' }];
  const resources = [{ resourceType: RESOURCE_TYPE.group, resourceName: 'g', configs }];
  await client.call('IncrementalAlterConfigs', 1, { resources });
  const clientTags = [
    { key: 'headgate.processing.guarantee', value: 'exactly_once_v2' },
    { key: 'headgate.store.c', value: 'unlogged' },
    { key: 'headgate.store.d', value: 'custom' },
  ];
  const join = { ...streamsJoin({ processId: 'r' }), memberId: 'o', clientTags };
  const { response, fields } = await exchange(client, join, LIBRARY_TAGS);
  const drain = await exchange(
    client,
    { memberId: 'o', memberEpoch: response.memberEpoch },
    DRAIN_TAGS,
  );
  return {
    movable: fields,
    toList: /stores=([a-d,]+)$/.exec(Buffer.from(drain.fields, 'hex').toString())?.[1],
  };
}

/** Returns the tagged fields of the response to the library's ApiVersions request. */
async function readEcho(client: WireClient): Promise<string> {
  const software = { clientSoftwareName: 'apache-kafka-java', clientSoftwareVersion: '4.4.0' };
  const untagged = encodeRequestFrame('ApiVersions', 3, HEADER, software);
  const { frame } = await sendTagged(client, untagged, LIBRARY_TAGS);
  const response = decodeResponseFrame('ApiVersions', 3, frame);
  return taggedFields(frame, encodeResponseFrame('ApiVersions', 3, 1, response));
}

function directKeys(body: unknown): Set<string> {
  return new Set([...keysOf(body)].filter((path) => /direct/i.test(path)));
}

/** Sends a heartbeat that ends with `tags`. Returns its response, and both frames in hexadecimal. */
export async function exchange(client: WireClient, fields: Heartbeat, tags: Buffer) {
  const body = { groupId: 'g', memberId: 'm', ...fields };
  const untagged = encodeRequestFrame(HEARTBEAT, 1, HEADER, body);
  const { request, frame } = await sendTagged(client, untagged, tags);
  const response = decodeResponseFrame(HEARTBEAT, 1, frame);
  expect(response.errorCode, response.errorMessage ?? 'heartbeat').to.equal(0);
  return {
    response,
    // The added partitions accompany each assignment, whose timing the probes do not control.
    fields: taggedFields(
      takeAddedPartitions(frame).rest,
      encodeResponseFrame(HEARTBEAT, 1, 1, response),
    ),
    bytes: { request: request.toString('hex'), response: frame.toString('hex') },
  };
}

async function sendTagged(client: WireClient, untagged: Buffer, tags: Buffer) {
  const request = Buffer.concat([untagged.subarray(0, -NO_TAGS.length), tags]);
  request.writeInt32BE(request.length - Int32Array.BYTES_PER_ELEMENT);
  client.write(request);
  const [frame = expect.fail('The connection closed without a response')] = await client.take(1);
  return { request, frame };
}

/** `untagged` is the same response without the fields, and with a length prefix. */
function taggedFields(frame: Buffer, untagged: Buffer): string {
  return frame.toString('hex', untagged.length - Int32Array.BYTES_PER_ELEMENT - NO_TAGS.length);
}
