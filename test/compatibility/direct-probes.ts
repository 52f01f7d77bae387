/** Probes of direct mode, on the wire and in the Java library. */

import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect } from 'chai';
import type { RequestInput } from '../../src/wire/apis.ts';
import { decodeResponseFrame, encodeRequestFrame } from '../../src/wire/headers.ts';
import { PARTITIONS, streamsJoin } from '../support/migration/scripted-members.ts';
import type { WireClient } from '../support/server/wire-client.ts';
import { waitFor } from '../support/wait-for.ts';
import { type Build, SERVER_WAIT } from './build.ts';
import { readRoutes } from './server-probes.ts';
import { keysOf, type Probe } from './snapshot.ts';
import { withGateway } from './stored-data.ts';

const HEARTBEAT = 'StreamsGroupHeartbeat';
/** How the released library ends a heartbeat: with the one tagged field 10000, whose value is 1. */
const LIBRARY_TAGS = Buffer.from('01904e0101', 'hex');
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
    if (name === undefined) return [];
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
        const placeholder = kafka.coordinator.groups.get('g');
        const plain = await exchange(client, { memberEpoch }, NO_TAGS);
        return {
          joinRequest: join.bytes.request,
          direct: direct.bytes,
          plain: plain.bytes,
          // The response must name this membership, or the broker would reject the member's commits.
          placeholder: placeholder?.members.map(({ memberId, request }) => ({
            generationId: placeholder.generationId,
            memberId,
            instanceId: request.groupInstanceId,
          })),
          ...views,
        };
      },
    ),
  );
}

function directKeys(body: unknown): Set<string> {
  return new Set([...keysOf(body)].filter((path) => /direct/i.test(path)));
}

/** Sends a heartbeat that ends with `tags`. Returns its response, and both frames in hexadecimal. */
async function exchange(client: WireClient, fields: RequestInput<typeof HEARTBEAT>, tags: Buffer) {
  const header = { correlationId: 1, clientId: 'app' };
  const body = { groupId: 'g', memberId: 'm', ...fields };
  const untagged = encodeRequestFrame(HEARTBEAT, 1, header, body).subarray(0, -NO_TAGS.length);
  const request = Buffer.concat([untagged, tags]);
  request.writeInt32BE(request.length - Int32Array.BYTES_PER_ELEMENT);
  client.write(request);
  const [frame = expect.fail('The connection closed without a response')] = await client.take(1);
  const response = decodeResponseFrame(HEARTBEAT, 1, frame);
  expect(response.errorCode, response.errorMessage ?? 'heartbeat').to.equal(0);
  return { response, bytes: { request: request.toString('hex'), response: frame.toString('hex') } };
}
