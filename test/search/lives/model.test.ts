import { expect } from 'chai';
import { Model } from './model.ts';

describe('the model of a life', () => {
  it('counts each round, and shows the rows after a put and a deletion', () => {
    const model = new Model(['a', 'b'], ['count', 'marks', 'table']);
    model.write({ kind: 'put', keyCount: 2 });
    model.write({ kind: 'delete', keyCount: 1 });
    model.process();
    expect(model.expected()).to.deep.equal({
      'copy:a': ['1=', '2='],
      'copy:b': ['1=', '2='],
      'count:a': ['1=1', '2=2'],
      'count:b': ['1=1', '2=2'],
      'marks:a': ['1=1', '2=none'],
      'marks:b': ['1=1', '2=1'],
      'table:a': ['2=none'],
      'table:b': ['2=1'],
    });
  });

  it('processes skipped records after a reset, but not those of a deleted input', () => {
    const model = new Model(['a'], ['count']);
    model.write();
    model.process();
    model.emptyInput();
    model.write();
    model.skipBacklog();
    model.write();
    model.process();
    model.confirm();
    model.reset();
    model.process();
    expect(model.expected()['count:a']).to.deep.equal(['1=1', '3=2', '2=1', '3=2']);
  });

  it('expects a round only once if a refusal and a reset have come before it', () => {
    const model = new Model(['a'], ['count']);
    model.write();
    model.process();
    model.confirm();
    model.write();
    model.process();
    model.reset();
    model.process();
    expect(model.expected()['count:a']).to.deep.equal(['1=1', '1=1', '2=2']);
  });

  it('compares an abandoned store again after a reset', () => {
    const model = new Model(['a'], ['count']);
    model.write();
    model.process();
    model.confirm();
    model.abandon('count');
    model.reset({ 'count:a': ['1=7'] });
    model.process();
    expect(model.expected()['count:a']).to.deep.equal(['1=7', '1=1']);
  });

  it('compares neither an abandoned store nor the earlier rounds of a table', () => {
    const model = new Model(['a'], ['count', 'global']);
    model.write();
    model.write();
    model.abandon('count');
    const output = { 'copy:a': ['1=', '2='], 'count:a': ['1=7'], 'global:a': ['1=x', '2=y'] };
    expect(model.comparable(output)).to.deep.equal({ 'copy:a': ['1=', '2='], 'global:a': ['2=y'] });
  });
});
