import { setTimeout as sleep } from 'node:timers/promises';
import { ClientConnection } from '../../src/client/connection.ts';
import { HeadgateProcess } from './headgate-process.ts';

/** Compiled code is left out: V8 adds several MiB of it, whatever the number of groups. */
const REPORT_HEAP = `import v8 from 'node:v8';
  process.on('SIGUSR2', () => {
    gc();
    const code = v8.getHeapCodeStatistics();
    const codeBytes = code.code_and_metadata_size + code.bytecode_and_metadata_size;
    console.error('heap', process.memoryUsage().heapUsed - codeBytes);
  });`;

/** Starts a server whose live heap can be measured. Its members need not send heartbeats. */
export async function startMeasuredServer(flags: readonly string[]) {
  const settings = [
    'group.streams.initial.rebalance.delay.ms=0',
    'group.streams.assignment.interval.ms=0',
    'group.streams.session.timeout.ms=600000',
    'group.streams.max.session.timeout.ms=600000',
  ];
  const server = new HeadgateProcess(
    ['serve', '--port=0', '--admin-port=off', ...flags, ...settings.map((one) => `--set=${one}`)],
    ['--expose-gc', `--import=data:text/javascript,${REPORT_HEAP}`],
  );
  const connection = await ClientConnection.open(await server.ready(), { clientId: 'app' });
  const readHeapBytes = async () => {
    const line = server.waitForLine(server.err, /^heap /, server.err.length);
    process.kill(server.pid, 'SIGUSR2');
    return Number((await line).split(' ')[1]);
  };
  // A metadata poll holds its decoded responses for a moment, which is not retained memory.
  const liveHeapBytes = async () => {
    const readings = [await readHeapBytes()];
    while (readings.length < 4) readings.push(await sleep(150).then(readHeapBytes));
    return Math.min(...readings);
  };
  return { connection, liveHeapBytes };
}
