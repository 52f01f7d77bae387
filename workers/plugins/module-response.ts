import { MODULE_FAULTS, type ModuleFaultName } from '../../machines/model/assignors.ts';
import type { Placement } from '../validation/placement.ts';

/**
 * A message to the coordinator from the process that runs a custom assignor. It is encoded as one
 * byte for the kind, followed by either the placement's int32 arrays or a fault code and UTF-8
 * text.
 */
export type ModuleResponse =
  | { readonly kind: 'ready' }
  | { readonly kind: 'placed'; readonly placement: Placement }
  | { readonly kind: 'fault'; readonly fault: ModuleFaultName; readonly text: string };

const KINDS = { ready: 0, placed: 1, fault: 2 } as const;

/** Fault messages are truncated to this many characters. */
const TEXT_MAX = 2_000;
/** The maximum size of a response that has no placement. */
export const PLAIN_RESPONSE_BYTES_MAX = 64 * 1_024;

/** Returns the maximum size of a response to a problem of the given size. */
export function maxResponseBytes(tasks: number, standbysPerTask: number): number {
  return Math.max(PLAIN_RESPONSE_BYTES_MAX, 1 + tasks * (1 + standbysPerTask) * 4);
}

/** Encodes a response as the chunks of one frame. */
export function encodeModuleResponse(response: ModuleResponse): readonly Uint8Array[] {
  const head = Uint8Array.of(KINDS[response.kind]);
  if (response.kind === 'ready') return [head];
  if (response.kind === 'placed') {
    const { active, standby } = response.placement;
    return [head, bytesOf(active), bytesOf(standby)];
  }
  const fault = Uint8Array.of(MODULE_FAULTS.indexOf(response.fault));
  return [head, fault, Buffer.from(response.text.slice(0, TEXT_MAX))];
}

/**
 * Decodes a response, or returns undefined if it is malformed.
 *
 * @param tasks The number of tasks in the request.
 */
export function decodeModuleResponse(frame: Buffer, tasks: number): ModuleResponse | undefined {
  const [kind, faultIndex] = frame;
  if (kind === KINDS.ready && frame.byteLength === 1) return { kind: 'ready' };
  if (kind === KINDS.placed && frame.byteLength % 4 === 1 && frame.byteLength >= 1 + tasks * 4) {
    // Copy the bytes so that they are aligned for int32 access and the frame can be freed.
    const numbers = new Int32Array(new Uint8Array(frame.subarray(1)).buffer);
    const placement = { active: numbers.subarray(0, tasks), standby: numbers.subarray(tasks) };
    return { kind: 'placed', placement };
  }
  const fault = kind === KINDS.fault ? MODULE_FAULTS[faultIndex ?? -1] : undefined;
  return fault && { kind: 'fault', fault, text: sanitize(frame.toString('utf8', 2)) };
}

/** Replaces line breaks and control characters, so that the text is safe for logs and terminals. */
function sanitize(text: string): string {
  return text
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim()
    .slice(0, TEXT_MAX);
}

function bytesOf(numbers: Int32Array): Uint8Array {
  return new Uint8Array(numbers.buffer, numbers.byteOffset, numbers.byteLength);
}
