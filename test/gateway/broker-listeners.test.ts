import { setImmediate } from 'node:timers/promises';
import { expect } from 'chai';
import type { StoredAddress } from '../../src/store/stored-addresses.ts';
import { knownBrokers } from '../support/gateway/known-brokers.ts';
import { RecordingLogger } from '../support/recording-logger.ts';

/** Creates a map with fake listeners. Ports in `busyPorts` fail to bind. */
function setUp(options: {
  bootstrapPort?: number;
  stored?: readonly StoredAddress[];
  addresses?: ReadonlyMap<number, { host: string; port: number }>;
  busyPorts?: readonly number[];
  cannotSave?: boolean;
}) {
  const saved: StoredAddress[] = [];
  const opened: string[] = [];
  let free = 40_000;
  const warnings: object[] = [];
  const log = Object.assign(new RecordingLogger(), {
    warn: (fields: object) => void warnings.push(fields),
  });
  const { clusterMap: map, listeners } = knownBrokers({
    log,
    upstreamConfig: { gatewayAddresses: options.addresses ?? new Map(), portBase: undefined },
    bootstrapPort: options.bootstrapPort ?? 9092,
    addressBook: {
      load: async () => options.stored ?? [],
      save: async (address) => {
        if (options.cannotSave) throw new Error('The disk is full');
        saved.push(address);
      },
    },
    openListener: async ({ nodeId, host, port }) => {
      if (options.busyPorts?.includes(port)) throw new Error(`port ${port} is taken`);
      opened.push(`${nodeId} ${host ?? '-'}:${port}`);
      if (port === 0) free += 1;
      return { host: host ?? 'gate', port: port === 0 ? free : port };
    },
  });
  return { map, listeners, saved, opened, warnings };
}

function node(nodeId: number, host = `b${nodeId}`) {
  return { nodeId, host, port: 9000 + nodeId, rack: null };
}

function list(...nodes: ReturnType<typeof node>[]) {
  return { nodes, controllerId: 1, clusterId: 'k' };
}

describe('BrokerListeners', () => {
  it('assigns consecutive ports in order of node id', async () => {
    const { map, listeners, saved } = setUp({});
    await map.update(list(node(7), node(3)));
    expect([3, 7].map((id) => listeners.gatewayAddress(id)?.port)).to.deep.equal([9093, 9094]);
    expect(saved).to.deep.equal([
      { nodeId: 3, index: 0, port: 9093 },
      { nodeId: 7, index: 1, port: 9094 },
    ]);
  });

  it('keeps stored indexes after a restart and appends new brokers', async () => {
    const stored = [
      { nodeId: 7, index: 0, port: 9093 },
      { nodeId: 3, index: 4, port: 9097 },
    ];
    const { map, listeners, saved } = setUp({ stored });
    await listeners.openStored();
    expect(listeners.gatewayAddress(3)?.port).to.equal(9097);
    await map.update(list(node(1), node(3), node(7)));
    expect([1, 3, 7].map((id) => listeners.gatewayAddress(id)?.port)).to.deep.equal([
      9098, 9097, 9093,
    ]);
    expect(saved).to.deep.equal([{ nodeId: 1, index: 5, port: 9098 }]);
  });

  it('warns once of the port of a broker that appears after the start, unless it is configured', async () => {
    const addresses = new Map([[4, { host: 'edge', port: 7004 }]]);
    const { map, listeners, warnings } = setUp({ addresses });
    await map.update(list(node(1), node(2)));
    await listeners.findStartupFailure();
    await map.update(list(node(2), node(3)));
    await map.update(list(node(1), node(3), node(4)));
    expect(warnings).to.deep.equal([{ nodeId: 3, host: 'gate', port: 9095 }]);
  });

  it('warns of the port of a broker that appeared while the gateway was stopped', async () => {
    const { map, listeners, warnings } = setUp({ stored: [{ nodeId: 1, index: 0, port: 9093 }] });
    await listeners.openStored();
    await map.update(list(node(2)));
    expect(warnings).to.deep.equal([{ nodeId: 2, host: 'gate', port: 9094 }]);
  });

  it('reuses stored ephemeral ports', async () => {
    const { map, opened } = setUp({
      bootstrapPort: 0,
      stored: [{ nodeId: 1, index: 0, port: 31_000 }],
    });
    await map.update(list(node(1), node(2)));
    expect(opened).to.deep.equal(['1 -:31000', '2 -:0']);
  });

  it('binds and stores another ephemeral port if the stored one is in use', async () => {
    const { map, saved } = setUp({
      bootstrapPort: 0,
      stored: [{ nodeId: 1, index: 0, port: 31_000 }],
      busyPorts: [31_000],
    });
    await map.update(list(node(1)));
    expect(saved).to.deep.equal([{ nodeId: 1, index: 0, port: 40_001 }]);
  });

  it('uses the address configured in gateway.addresses', async () => {
    const addresses = new Map([[2, { host: 'edge', port: 7002 }]]);
    const { map, listeners } = setUp({ addresses });
    await map.update(list(node(2)));
    expect(listeners.gatewayAddress(2)).to.deep.equal({ host: 'edge', port: 7002 });
  });

  it('skips a broker whose port is in use, and opens and stores that port at a retry', async () => {
    const busyPorts = [9093];
    const { map, listeners, saved } = setUp({ busyPorts });
    const ports = () => [1, 2].map((id) => listeners.gatewayAddress(id)?.port);
    await map.update(list(node(1), node(2)));
    expect(listeners.listenError(1)?.message).to.equal(
      'Cannot open a listener for upstream broker 1: port 9093 is taken',
    );
    busyPorts.pop();
    await map.update(list(node(1), node(2)));
    expect(ports()).to.deep.equal([undefined, 9094]);
    await listeners.retryFailed();
    expect([...ports(), listeners.listenError(1)]).to.deep.equal([9093, 9094, undefined]);
    expect(saved.map(({ port }) => port)).to.deep.equal([9094, 9093]);
  });

  it('reopens the other stored listeners if one port is in use', async () => {
    const stored = [1, 2].map((nodeId) => ({ nodeId, index: nodeId - 1, port: 9092 + nodeId }));
    const { listeners, opened } = setUp({ stored, busyPorts: [9093] });
    await listeners.openStored();
    expect(opened).to.deep.equal(['2 -:9094']);
  });

  it('advertises a listener whose port cannot be stored', async () => {
    const { map, listeners } = setUp({ cannotSave: true });
    await map.update(list(node(1)));
    expect(listeners.gatewayAddress(1)?.port).to.equal(9093);
  });

  it('keeps its listeners when a cluster exceeds their limit', async () => {
    const { map, listeners, opened } = setUp({});
    await map.update(list(...Array.from({ length: 1_001 }, (_, nodeId) => node(nodeId))));
    expect(opened).to.have.length(1_000);
    expect(listeners.listenError(1_000)?.message).to.include('The limit is 1000 listeners');
  });

  it('opens one listener for a broker that is discovered concurrently', async () => {
    const { map, opened } = setUp({});
    await Promise.all([
      map.update(list(node(1))),
      map.addNodes([node(1)]),
      map.addNodes([node(1)]),
    ]);
    expect(opened).to.deep.equal(['1 -:9093']);
  });

  it('keeps the listener when a broker changes its address', async () => {
    const { map, opened } = setUp({});
    await map.update(list(node(1)));
    await map.update(list(node(1, 'elsewhere')));
    expect(map.node(1)?.host).to.equal('elsewhere');
    expect(opened).to.have.length(1);
  });

  it('holds a response, and advertises no address, until the listener is open', async () => {
    let finishOpening = (): void => undefined;
    const opened = new Promise<void>((resolve) => {
      finishOpening = resolve;
    });
    const { clusterMap, listeners } = knownBrokers({
      openListener: ({ port }) => opened.then(() => ({ host: 'gate', port })),
    });
    const applied = clusterMap.update(list(node(1))).then(() => listeners.gatewayAddress(1));
    await setImmediate();
    expect([listeners.gatewayAddress(1), listeners.firstAdvertisedId]).to.deep.equal([
      undefined,
      undefined,
    ]);
    finishOpening();
    expect(await applied).to.deep.equal({ host: 'gate', port: 9093 });
  });
});
