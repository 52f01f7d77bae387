import { expect } from 'chai';
import type { TopologyDescription } from '../../src/description/plugin-api.d.ts';
import { diffVersions } from '../../src/topology-view/diff.ts';
import { allNodes } from '../../src/topology-view/graph.ts';
import { topologyMermaid } from '../../src/topology-view/render/mermaid.ts';
import { layoutInput, SvgRenderer } from '../../src/topology-view/render/svg.ts';
import { topologyText } from '../../src/topology-view/render/text.ts';
import { buildTopology, pastSource } from '../../src/topology-view/view.ts';
import { fc } from '../support/fast-check.ts';
import { ManualClock } from '../support/manual-clock.ts';
import { counting, descriptionOf, processor, sink, source, versionOf } from './samples.ts';

const viewOf = (description: TopologyDescription, groupId = 'app') =>
  buildTopology(pastSource(groupId, versionOf(description)));

describe('topology rendering', function () {
  this.timeout(30_000);

  it('orders nodes and numbers global stores as Kafka Streams does', () => {
    const nodes = [
      sink('a', null),
      processor('b', ['s', 't'], 'c'),
      sink('c', 'out'),
      source('d', ['x', 'y'], 'a', 'b'),
    ];
    const globalStores = [
      { source: source('g', ['rates'], 'f'), processor: processor('f', ['r']) },
    ];
    expect(
      topologyText(viewOf({ subtopologies: [{ id: '1', nodes }], globalStores })),
    ).to.equal(`Topologies:
   Sub-topology: 0 for global store (will not generate tasks)
    Source: g (topics: [rates])
      --> f
    Processor: f (stores: [r])
      --> none
      <-- g
  Sub-topology: 1
    Source: d (topics: [x, y])
      --> b, a
    Processor: b (stores: [s, t])
      --> c
      <-- d
    Sink: a (extractor class: unknown)
      <-- d
    Sink: c (topic: out)
      <-- b

`);
  });

  it('keeps names as text in every format', async () => {
    const name = '"]<b>&amp;\\N\n\u001b';
    const subtopologies = [{ id: name, nodes: [processor(name, [name]), sink('s', name)] }];
    const view = viewOf({ subtopologies, globalStores: [] }, name);
    const count = (text: string, part: string) => text.split(part).length - 1;
    const svg = await new SvgRenderer(new ManualClock()).render(layoutInput(view));
    expect(count(svg, '&quot;]&lt;b&gt;&amp;amp;\\N\\u000a\\u001b')).to.equal(5);
    expect(count(topologyText(view), '"]<b>&amp;\\N\\u000a\\u001b')).to.equal(4);
    expect(count(topologyMermaid(view), '#34;#93;#60;b#62;#38;amp#59;#92;N#92;u000a')).to.equal(4);
  });

  it('shows every node despite cycles, duplicate names and unknown successors', async () => {
    const name = fc.constantFrom('a', 'b', 'c', '', '__proto__');
    const node = fc
      .tuple(name, fc.array(name), fc.array(name))
      .map(([self, stores, next]) => processor(self, stores, ...next));
    const property = fc.property(fc.array(node), (nodes) => {
      const view = viewOf(descriptionOf(nodes));
      const ids = allNodes(view.graph).map(({ id }) => id);
      expect(new Set(ids).size).to.equal(ids.length);
      expect(ids).to.include.members(view.graph.edges.flatMap(({ from, to }) => [from, to]));
      expect(topologyText(view).match(/Processor:/g) ?? []).to.have.length(nodes.length);
      const { changes } = diffVersions(
        versionOf(descriptionOf(nodes)),
        versionOf(descriptionOf(nodes.toReversed())),
      );
      expect(changes).to.deep.equal([]);
    });
    await fc.assert(property);
  });

  it('bounds the layout queue, and continues after a layout misses its deadline', async () => {
    const renderer = new SvgRenderer({
      after(_, expire) {
        expire();
        return () => {};
      },
    });
    const errors = await Promise.all(
      Array.from({ length: 9 }, () =>
        renderer.render(layoutInput(viewOf(counting('s')))).catch(String),
      ),
    );
    expect(errors[0]).to.contain('the layout took more than 7000 ms');
    expect(errors[8]).to.contain('other topologies are being drawn');
    expect(await renderer.render(layoutInput(viewOf(counting('s')))).catch(String)).to.equal(
      errors[0],
    );
  });
});
