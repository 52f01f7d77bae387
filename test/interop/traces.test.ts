import { extended } from '../support/extended.ts';
import { replayRecorded, TRACE_FOLDERS } from '../support/replay-recorded.ts';

for (const folder of TRACE_FOLDERS) {
  extended(() => replayRecorded(folder, { isGateway: true }));
}
for (const folder of ['coordination', 'admin']) {
  extended(() => replayRecorded(folder, { isGateway: true, upstream: true }));
}
