import { expect } from 'chai';
import { handlerEntries, handlerOf } from '../../src/server/handler-table.ts';
import { composePipeline, type Stage, type Stages } from '../../src/server/pipeline.ts';
import { incoming } from '../support/server/incoming.ts';

const respond = () => 'none' as const;
const local: Stage = () => handlerEntries({ Heartbeat: respond, Metadata: respond });

describe('composePipeline()', () => {
  it('authenticates, relays and authorizes a request before any stage can act on it', () => {
    const visited: string[] = [];
    const visit =
      (name: string): Stage =>
      (next) =>
        handlerEntries({
          Heartbeat(request) {
            visited.push(name);
            return name === 'local' ? 'none' : handlerOf(next, 'Heartbeat')(request);
          },
        });
    const stages: Required<Stages> = {
      audit: visit('audit'),
      authentication: visit('authentication'),
      authorization: visit('authorization'),
      disturbances: visit('disturbances'),
      gateway: visit('gateway'),
      local: visit('local'),
      migration: visit('migration'),
      relay: visit('relay'),
      refusals: visit('refusals'),
    };
    handlerOf(composePipeline(stages), 'Heartbeat')(incoming(0));
    expect(visited).to.deep.equal([
      'authentication',
      'audit',
      'relay',
      'disturbances',
      'refusals',
      'authorization',
      'migration',
      'gateway',
      'local',
    ]);
  });

  it('adds no call for a stage that is absent or leaves an API alone', () => {
    const gateway: Stage = () => handlerEntries({ Heartbeat: () => 'close' });
    expect(handlerOf(composePipeline({ gateway, local }), 'Metadata')).to.equal(respond);
  });

  it('lets a stage call the local handler past the stages in between', () => {
    const table = composePipeline({
      migration: (_, handlers) => handlerEntries({ Heartbeat: handlerOf(handlers, 'Heartbeat') }),
      gateway: () => handlerEntries({ Heartbeat: () => 'close' }),
      local,
    });
    expect(handlerOf(table, 'Heartbeat')).to.equal(respond);
  });

  it('rejects a stage that registers an API twice', () => {
    const entries = handlerEntries({ Heartbeat: respond });
    expect(() => composePipeline({ gateway: () => [...entries, ...entries], local })).to.throw(
      'The gateway stage has two handlers for Heartbeat',
    );
  });
});
