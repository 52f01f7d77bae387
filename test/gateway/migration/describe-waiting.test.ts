import { expect } from 'chai';
import { describeWaiting } from '../../../src/gateway/migration/describe-waiting.ts';
import { responseBody, withBody } from '../../../src/gateway/proxy/local-response.ts';
import { reply } from '../../../src/server/api-handler.ts';
import { type Authorizer, allowAll } from '../../../src/server/security/authorizer.ts';
import { ERROR_CODES } from '../../../src/wire/errors.ts';
import { incoming } from '../../support/server/incoming.ts';

const API = 'StreamsGroupDescribe';
const REASON = 'Internal topic payroll-changelog has 1 partitions, expected 3';

async function describeBlockedGroup(authorizer: Authorizer) {
  const groups = [{ groupId: 'g', errorCode: ERROR_CODES.GROUP_ID_NOT_FOUND }];
  const handler = describeWaiting(
    (request) => reply(API, request, { groups }),
    { waitingMessage: () => REASON, notFoundMessage: () => REASON },
    authorizer,
  );
  const request = withBody(API, incoming(0), { groupIds: ['g'] });
  const result = await handler(request);
  if (typeof result === 'string') throw new Error(`No response: ${result}`);
  return responseBody(API, request, result).groups[0]?.errorMessage;
}

describe('the description of a group whose takeover is blocked', () => {
  it('gives the reason to a client whose rights are not checked', async () => {
    expect(await describeBlockedGroup(allowAll)).to.equal(REASON);
  });

  it('names no topic to a client whose rights are checked', async () => {
    expect(await describeBlockedGroup({ allows: () => true })).to.equal(
      'The migration from the classic protocol is blocked. "headgate groups migration" shows why.',
    );
  });
});
