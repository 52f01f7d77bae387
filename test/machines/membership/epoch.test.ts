import { expect } from 'chai';
import {
  ownsOnlyAssigned,
  rejectUnknownState,
  validateMemberEpoch,
} from '../../../machines/membership/epoch.ts';
import { newMember } from '../../../machines/model/empty.ts';
import { ApiError } from '../../../machines/model/errors.ts';
import { NO_TASKS_BY_ROLE } from '../../../machines/model/tasks.ts';
import { readTasks } from '../../support/machines/task-notation.ts';

const epochs = { memberEpoch: 5, previousMemberEpoch: 3 };

describe('validateMemberEpoch()', () => {
  it('accepts the current epoch regardless of owned tasks (EPO-1)', () => {
    expect(validateMemberEpoch(epochs, 5, false)).to.equal('current');
  });
  it('fences a member that is ahead (EPO-2)', () => {
    expect(validateMemberEpoch(epochs, 6, true)).to.equal('fenced');
  });
  it('accepts the previous epoch if the member owns only assigned tasks (EPO-3)', () => {
    expect(validateMemberEpoch(epochs, 3, true)).to.equal('replyLost');
  });
  it('fences the previous epoch if owned tasks are unassigned or unreported (EPO-3)', () => {
    expect(validateMemberEpoch(epochs, 3, false)).to.equal('fenced');
  });
  it('fences every other older epoch (EPO-4)', () => {
    expect(validateMemberEpoch(epochs, 4, true)).to.equal('fenced');
    expect(validateMemberEpoch(epochs, 2, true)).to.equal('fenced');
  });
  it('fences a positive epoch after a temporary leave (STAT-6)', () => {
    expect(validateMemberEpoch({ memberEpoch: -2, previousMemberEpoch: 3 }, 3, true)).to.equal(
      'fenced',
    );
  });
});

describe('ownsOnlyAssigned()', () => {
  const assigned = {
    active: [{ subtopologyId: '0', partitions: [0, 1], assignmentEpochs: [2, 2] }],
    standby: readTasks('0:[2]'),
    warmup: [],
  };
  const member = { ...newMember('A'), assigned };

  it('compares role by role (EPO-3)', () => {
    const own = { active: readTasks('0:[0]'), standby: readTasks('0:[2]'), warmup: [] };
    expect(ownsOnlyAssigned(member, own)).to.equal(true);
    expect(ownsOnlyAssigned(member, { ...own, active: readTasks('0:[2]') })).to.equal(false);
    expect(ownsOnlyAssigned(member, { ...own, warmup: readTasks('0:[2]') })).to.equal(false);
  });
  it('is false if the member reports no task lists (EPO-3)', () => {
    expect(ownsOnlyAssigned(member, undefined)).to.equal(false);
  });
});

describe('rejectUnknownState()', () => {
  const member = { ...newMember('A'), state: 'unknown' as const };

  it('accepts a member in an unknown state only if it owns no tasks (REC-12)', () => {
    expect(() => rejectUnknownState(member, NO_TASKS_BY_ROLE)).not.to.throw();
    expect(() => rejectUnknownState(member, undefined)).to.throw(ApiError);
    const own = { ...NO_TASKS_BY_ROLE, active: readTasks('0:[0]') };
    expect(() => rejectUnknownState(member, own)).to.throw(ApiError);
  });
});
