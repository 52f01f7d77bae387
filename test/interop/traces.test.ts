import { replayRecorded, TRACE_FOLDERS } from '../support/replay-recorded.ts';

for (const folder of process.env['TEST_EXTENDED'] === '1' ? TRACE_FOLDERS : ['admin']) {
  replayRecorded(folder, { isGateway: true });
}
for (const folder of ['coordination', 'admin']) {
  replayRecorded(folder, { isGateway: true, upstream: true });
}
