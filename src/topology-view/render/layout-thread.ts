/** The worker thread that runs Graphviz on one DOT graph and posts the SVG to its parent. */

import { parentPort, workerData } from 'node:worker_threads';
import { lowerThreadPriority } from '../../../workers/threads/thread-priority.ts';
import { dotSvg } from '../../charts/chart-svg.ts';

lowerThreadPriority();
parentPort?.postMessage(await dotSvg(workerData));
