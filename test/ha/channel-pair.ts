import { Duplex } from 'node:stream';
import type { Clock } from '../../actors/ports.ts';
import { PeerChannel, type PeerHandlers } from '../../src/ha/peer/peer-channel.ts';

export const SILENCE_MAX_MS = 10_000;

/** Connects two channels in memory. Corking an end's socket makes that end appear frozen. */
export function channelPair(
  clock: Clock,
  nearHandlers: PeerHandlers,
  farHandlers: PeerHandlers,
  callsMax?: number,
  hasSlowLogin?: () => boolean,
) {
  const createEnd = (handlers: PeerHandlers, other: () => Duplex) => {
    const writes: Buffer[] = [];
    const socket = new Duplex({
      allowHalfOpen: false,
      read() {},
      write(chunk, _, done) {
        writes.push(chunk);
        other().push(chunk);
        done();
      },
    });
    socket.on('finish', () => other().push(null)).on('close', () => other().destroy());
    return {
      socket,
      writes,
      channel: new PeerChannel(socket, {
        handlers,
        clock,
        callsMax,
        hasSlowLogin,
        silenceMaxMs: SILENCE_MAX_MS,
      }),
    };
  };
  const near = createEnd(nearHandlers, (): Duplex => far.socket);
  const far = createEnd(farHandlers, () => near.socket);
  return { near, far };
}
