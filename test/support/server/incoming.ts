import { ANONYMOUS_SESSION } from '../../../src/security/session.ts';
import type { IncomingConnection, IncomingRequest } from '../../../src/server/dispatch.ts';
import { DEFAULT_REQUEST_LIMITS } from '../../../src/server/request-limits.ts';

/** A socketless connection for handler tests. It records `holdUntil` and `closeSoon` calls. */
export class FakeConnection implements IncomingConnection {
  readonly id = 1;
  readonly clientHost = '/127.0.0.1';
  readonly principal = 'User:ANONYMOUS';
  readonly listener = { nodeId: 1, host: 'localhost', port: 9092 } as const;
  session = ANONYMOUS_SESSION;
  software = { name: '', version: '' };
  isClosed = false;
  isCongested = false;
  readonly holds: Promise<unknown>[] = [];
  readonly closeReasons: string[] = [];

  whenWritable(callback: () => void): void {
    callback();
  }

  reportHeapUse(): void {}

  onClose(): void {}

  holdUntil(settled: Promise<unknown>): void {
    this.holds.push(settled);
  }

  closeSoon(reason: string): void {
    this.closeReasons.push(reason);
  }
}

/** Builds the request context for a handler. The frame is empty. */
export function incoming(
  apiVersion: number,
  connection: IncomingConnection = new FakeConnection(),
): IncomingRequest {
  return {
    apiKey: 0,
    apiVersion,
    correlationId: 0,
    clientId: 'client-A',
    frame: Buffer.alloc(0),
    bodyOffset: 0,
    connection,
    limits: DEFAULT_REQUEST_LIMITS,
    errorCounter: { recordError: () => undefined },
  };
}
