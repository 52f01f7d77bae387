import { expect } from 'chai';
import { Mailbox } from '../../../actors/runtime/mailbox.ts';
import { costOf, type Message, queueKeyOf } from '../../../actors/shard/messages.ts';

function query(groupId: string | undefined, cost: 'short' | 'long'): Message {
  return {
    kind: 'query',
    isolation: 'applied',
    groupId,
    cost,
    read: () => undefined,
    errorResponse: () => undefined,
    reply: () => {},
  };
}

describe('shard message ordering', () => {
  it('delivers a topic change before later requests, even behind a shard-wide query', () => {
    const box = new Mailbox<Message>({ limit: 10, queueKeyOf, costOf });
    const list = query(undefined, 'long');
    const topicChange: Message = { kind: 'topicsChanged', names: new Set(['t']) };
    const later = query('g', 'short');
    for (const message of [list, topicChange, later]) box.push(message);
    expect([box.take('short'), box.take('short'), box.take('short')]).to.deep.equal([
      topicChange,
      later,
      undefined,
    ]);
    expect(box.take('long')).to.equal(list);
  });
});
