import { expect } from 'chai';
import { isInHandover, selectTaskLists } from '../../../machines/heartbeat/response.ts';
import { newMember } from '../../../machines/model/empty.ts';
import { withEpoch } from '../../../machines/model/task-list.ts';
import type { TasksByRole } from '../../../machines/model/tasks.ts';
import { readTasks } from '../../support/machines/task-notation.ts';

const assigned = { active: withEpoch(readTasks('0:[0]'), 2), standby: [], warmup: [] };
const allTasks: TasksByRole = { active: readTasks('0:[0]'), standby: [], warmup: [] };
const noTasks: TasksByRole = { active: [], standby: [], warmup: [] };
const idle = {
  joined: false,
  tasksChanged: false,
  assigned,
  owned: undefined,
  acknowledged: true,
  repeats: true,
};

/** Returns whether the lists are sent and whether the assignment is acknowledged. */
function outcome(
  change: Partial<Parameters<typeof selectTaskLists>[0]>,
): readonly [boolean, boolean] {
  const { lists, acknowledged } = selectTaskLists({ ...idle, ...change });
  return [lists.activeTasks !== null, acknowledged];
}

describe('selectTaskLists()', () => {
  it('omits the lists once the member has acknowledged them (RSP-6)', () => {
    expect(outcome({})).to.deep.equal([false, true]);
    expect(outcome({ owned: allTasks })).to.deep.equal([false, true]);
  });
  it('sends the lists on every join (RSP-6a)', () => {
    expect(outcome({ joined: true, owned: noTasks })).to.deep.equal([true, false]);
  });
  it('sends changed lists and awaits an acknowledgement (RSP-6b)', () => {
    expect(outcome({ tasksChanged: true })).to.deep.equal([true, false]);
  });
  it('treats a request that already reports the new lists as an acknowledgement (RSP-6)', () => {
    expect(outcome({ tasksChanged: true, owned: allTasks })).to.deep.equal([true, true]);
  });
  it('resends the lists if the member reports different tasks (RSP-6c)', () => {
    expect(outcome({ owned: noTasks })).to.deep.equal([true, false]);
  });
  it('resends the lists until the member reports its tasks (RSP-6d)', () => {
    expect(outcome({ acknowledged: false })).to.deep.equal([true, false]);
    expect(outcome({ acknowledged: false, owned: allTasks })).to.deep.equal([false, true]);
  });
  it('sends the lists only once if the profile disables resending (RSP-5, X11)', () => {
    expect(outcome({ acknowledged: false, repeats: false })[0]).to.equal(false);
    expect(outcome({ owned: noTasks, repeats: false })[0]).to.equal(false);
    expect(outcome({ tasksChanged: true, repeats: false })[0]).to.equal(true);
  });
  it('sends the three lists without epochs (RSP-4)', () => {
    expect(selectTaskLists({ ...idle, joined: true }).lists).to.deep.equal({
      activeTasks: [{ subtopologyId: '0', partitions: [0] }],
      standbyTasks: [],
      warmupTasks: [],
    });
  });
});

describe('isInHandover()', () => {
  const member = newMember('A');
  const waiting = { ...member, state: 'unreleasedTasks' as const };

  it('is true while a member is revoking or waiting for tasks or an assignor run (RSP-8)', () => {
    expect(isInHandover(waiting, [], undefined, false)).to.equal(true);
    expect(isInHandover({ ...member, state: 'unrevokedTasks' }, [], undefined, false)).to.equal(
      true,
    );
    expect(isInHandover(member, [], 'runInFlight', false)).to.equal(true);
    expect(isInHandover(member, [], undefined, true)).to.equal(true);
    expect(isInHandover(member, [], undefined, false)).to.equal(false);
    expect(isInHandover(member, [], 'interval', false)).to.equal(false);
  });
  it('is false if a status prevents progress (RSP-8)', () => {
    const status = (name: 'MISSING_SOURCE_TOPICS' | 'ASSIGNMENT_DELAYED') => [
      { status: name, detail: '' },
    ];
    expect(isInHandover(waiting, status('MISSING_SOURCE_TOPICS'), undefined, false)).to.equal(
      false,
    );
    expect(isInHandover(member, status('MISSING_SOURCE_TOPICS'), undefined, true)).to.equal(false);
    expect(isInHandover(waiting, status('ASSIGNMENT_DELAYED'), undefined, false)).to.equal(true);
  });
});
