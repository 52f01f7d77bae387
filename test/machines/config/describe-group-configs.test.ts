import { expect } from 'chai';
import {
  type ConfigSynonym,
  describeGroupConfigs,
  groupConfigs,
} from '../../../machines/config/group-configs.ts';
import { resolveBehaviour } from '../../../machines/model/profile.ts';
import { BROKER } from './group-config-samples.ts';

describe('describeGroupConfigs()', () => {
  const kip = resolveBehaviour('kip');
  const kafka = resolveBehaviour('kafka');
  const hiddenUnlessSet = [
    'streams.acceptable.recovery.lag',
    'streams.assignor.offload.enable',
    'streams.diagnosis.silenced.causes',
    'streams.disconnect.timeout.ms',
    'streams.load.window.ms',
    'streams.movable.stores',
    'streams.num.warmup.replicas',
    'streams.takeover.standby.required',
    'streams.takeover.timeout.ms',
    'streams.task.offset.interval.ms',
  ];

  function describeConfigs(
    overrides: Record<string, string>,
    names: readonly string[] | null,
    behaviour = kip,
    synonyms: readonly ConfigSynonym[] = [],
  ) {
    return describeGroupConfigs({
      overrides: new Map(Object.entries(overrides)),
      broker: BROKER,
      brokerSynonyms: (name) => synonyms.filter((synonym) => synonym.name === name),
      names,
      behaviour,
    });
  }

  it('lists all configs by name, but omits ten unset ones in the kafka profile', () => {
    const all = [...groupConfigs.keys()].sort();
    expect(all.filter((name) => name.startsWith('streams.'))).to.have.length(17);
    const namesOf = (...[overrides, names, behaviour]: Parameters<typeof describeConfigs>) =>
      describeConfigs(overrides, names, behaviour).map((row) => row.name);
    expect(namesOf({}, null)).to.deep.equal(all);
    expect(namesOf({}, [])).to.deep.equal(all);
    expect(namesOf({}, null, kafka)).to.deep.equal(
      all.filter((name) => !hiddenUnlessSet.includes(name)),
    );
    expect(namesOf({}, hiddenUnlessSet, kafka)).to.deep.equal([]);
    expect(namesOf({ 'streams.num.warmup.replicas': '3' }, hiddenUnlessSet, kafka)).to.deep.equal([
      'streams.num.warmup.replicas',
    ]);
    expect(namesOf({}, ['no.such.key'])).to.deep.equal([]);
  });

  it('lists a normally omitted config in the kafka profile if the broker sets it', () => {
    const name = 'group.streams.num.warmup.replicas';
    const synonyms: ConfigSynonym[] = [
      { name, value: '3', source: 'STATIC_BROKER_CONFIG' },
      { name, value: '2', source: 'DEFAULT_CONFIG' },
    ];
    expect(
      describeConfigs({}, hiddenUnlessSet, kafka, synonyms).map((row) => row.name),
    ).to.deep.equal(['streams.num.warmup.replicas']);
  });

  it("shows the broker's value with the source of its first synonym", () => {
    const name = 'group.streams.assignment.interval.ms';
    const synonyms: ConfigSynonym[] = [
      { name, value: '1000', source: 'STATIC_BROKER_CONFIG' },
      { name, value: '500', source: 'DEFAULT_CONFIG' },
    ];
    const described = describeConfigs({}, ['streams.assignment.interval.ms'], kip, synonyms);
    expect(described).to.deep.equal([
      {
        name: 'streams.assignment.interval.ms',
        value: '1000',
        type: 'int',
        source: 'STATIC_BROKER_CONFIG',
        synonyms,
      },
    ]);
  });

  it('lists the override before the broker synonyms', () => {
    const overrides = { 'streams.acceptable.recovery.lag': '5000000000' };
    expect(describeConfigs(overrides, Object.keys(overrides))).to.deep.equal([
      {
        name: 'streams.acceptable.recovery.lag',
        value: '5000000000',
        type: 'long',
        source: 'GROUP_CONFIG',
        synonyms: [
          {
            name: 'streams.acceptable.recovery.lag',
            value: '5000000000',
            source: 'GROUP_CONFIG',
          },
          {
            name: 'group.streams.acceptable.recovery.lag',
            value: '10000',
            source: 'DEFAULT_CONFIG',
          },
        ],
      },
    ]);
  });

  it('shows the name of the first assignor, with a list as its synonym', () => {
    const synonyms: ConfigSynonym[] = [
      { name: 'group.streams.assignors', value: 'sticky,balanced', source: 'DEFAULT_CONFIG' },
    ];
    expect(describeConfigs({}, ['streams.assignor.name'], kip, synonyms)).to.deep.equal([
      {
        name: 'streams.assignor.name',
        value: 'sticky',
        type: 'string',
        source: 'DEFAULT_CONFIG',
        synonyms,
      },
    ]);
  });

  it('shows configs of other group types with their defaults or overrides', () => {
    const names = ['consumer.session.timeout.ms', 'errors.deadletterqueue.topic.name'];
    const described = describeConfigs({ 'consumer.session.timeout.ms': '50000' }, names);
    expect(
      described.map(({ name, value, source, synonyms }) => [name, value, source, synonyms]),
    ).to.deep.equal([
      [
        'consumer.session.timeout.ms',
        '50000',
        'GROUP_CONFIG',
        [
          { name: 'consumer.session.timeout.ms', value: '50000', source: 'GROUP_CONFIG' },
          { name: 'group.consumer.session.timeout.ms', value: '45000', source: 'DEFAULT_CONFIG' },
        ],
      ],
      [
        'errors.deadletterqueue.topic.name',
        '',
        'DEFAULT_CONFIG',
        [{ name: 'errors.deadletterqueue.topic.name', value: '', source: 'DEFAULT_CONFIG' }],
      ],
    ]);
  });
});
