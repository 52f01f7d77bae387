import { replayRecorded, TRACE_FOLDERS } from '../support/replay-recorded.ts';

for (const folder of TRACE_FOLDERS) replayRecorded(folder);
