// Preloaded into the server with --import, to measure its event loop on the benchmark's request.

import { LoopDelayMeter } from './loop-delay.ts';
import type { LoopDelayCommand } from './server-process.ts';

const meter = new LoopDelayMeter();

process.on('message', (command: LoopDelayCommand) => {
  if (command === 'start') meter.start();
  else process.send?.(meter.stop());
});
// The server must not outlive a benchmark that was killed.
process.once('disconnect', () => process.exit());
// The IPC channel must not keep a stopped server alive.
process.channel?.unref();
