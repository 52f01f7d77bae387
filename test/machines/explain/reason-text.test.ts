import { expect } from 'chai';
import { reasonText } from '../../../machines/explain/reason-text.ts';
import {
  DEPARTURE_REASONS,
  PLACEMENT_REASONS,
} from '../../../machines/model/assignment-analysis.ts';

describe('reasonText()', () => {
  const context = { to: 'B', assignor: 'sticky', statefulShare: 10.4, activeShare: 20 };
  const departureTexts = (isSingular: boolean) =>
    DEPARTURE_REASONS.map((leaving) =>
      reasonText({ leaving, landing: 'assignor' }, { ...context, isSingular }).replace(/;.*$/, ''),
    );
  const placementTexts = (isSingular: boolean) =>
    PLACEMENT_REASONS.map((landing) =>
      reasonText({ leaving: 'unowned', landing }, { ...context, isSingular }).replace(
        /^[^;]+; /,
        '',
      ),
    );

  it('mentions that the previous owner left, if that is known', () => {
    const texts = (leaving: (typeof DEPARTURE_REASONS)[number]) =>
      reasonText(
        { leaving, landing: 'belowShare' },
        { ...context, isSingular: true, hasLeft: true },
      );
    expect([texts('unowned'), texts('unheard')]).to.deep.equal([
      'the previous owner left; B was below its quota',
      'the previous owner left and no member reported local state; B was below its quota',
    ]);
  });

  it('formats every departure reason in singular and plural', () => {
    expect(departureTexts(true)).to.deep.equal([
      'it had no owner and no member reported local state',
      'it had no owner',
      'the previous owner has a stale topology',
      'the previous owner exceeded its quota of stateful active tasks (10.4)',
      'the previous owner exceeded its quota of active tasks (20)',
      'the process of the previous owner exceeded its task quota',
      'the previous owner or its process exceeded its quota for this subtopology',
      'the previous owner has reached its quota of active tasks (20)',
      'more standbys were needed',
      'a standby was promoted to active',
      'the previous standby shared a tag value with another replica',
      'the previous standby owner has reached its task quota',
      'reassigned by the sticky assignor',
    ]);
    expect(departureTexts(false)).to.deep.equal([
      'they had no owner and no member reported local state',
      'they had no owner',
      'the previous owner has a stale topology',
      'the previous owner exceeded its quota of stateful active tasks (10.4)',
      'the previous owner exceeded its quota of active tasks (20)',
      'the process of the previous owner exceeded its task quota',
      'the previous owner or its process exceeded its quota for this subtopology',
      'the previous owner has reached its quota of active tasks (20)',
      'more standbys were needed',
      'standbys were promoted to active',
      'the previous standby shared a tag value with another replica',
      'the previous standby owner has reached its task quota',
      'reassigned by the sticky assignor',
    ]);
  });

  it('formats every placement reason in singular and plural', () => {
    expect(placementTexts(true)).to.deep.equal([
      'B was the active owner',
      'B had a standby',
      'B had a warm-up',
      'B was one of several active owners',
      'another member in the process of B had it',
      'the process of B has the state on disk',
      'B has a tag value that no other replica has',
      'B was below its quota',
      'every other eligible process already has a replica',
      'placed by the sticky assignor',
    ]);
    expect(placementTexts(false)).to.deep.equal([
      'B was the active owner',
      'B had standbys',
      'B had warm-ups',
      'B was one of several active owners',
      'another member in the process of B had them',
      'the process of B has the state on disk',
      'B has a tag value that no other replica has',
      'B was below its quota',
      'every other eligible process already has a replica',
      'placed by the sticky assignor',
    ]);
  });
});
