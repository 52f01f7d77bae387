import { expect } from 'chai';
import type { AclPolicy } from '../../../../src/config/listener-security.ts';
import { clientHost } from '../../../../src/lib/client-host.ts';
import { OPERATIONS_BY_RESOURCE_TYPE } from '../../../../src/security/authorize.ts';
import { parseAcls } from '../../../../src/server/security/standalone/acl-file.ts';
import { AclTable } from '../../../../src/server/security/standalone/acl-table.ts';
import { fc } from '../../../support/fast-check.ts';

const ALL = OPERATIONS_BY_RESOURCE_TYPE.TOPIC;

describe('AclTable', () => {
  const except = (denied: string) => ALL.filter((operation) => operation !== denied);
  const allowAll = 'allow User:a All topic literal orders';
  const open = { allowIfNoAcl: true };
  const cases: [string, rules: string[], allowed: readonly string[], Partial<AclPolicy>?][] = [
    ['denies by default', [], []],
    [
      'implies Describe from Read',
      ['allow User:a Read topic literal orders'],
      ['READ', 'DESCRIBE'],
    ],
    [
      'implies DescribeConfigs from AlterConfigs',
      ['allow User:a AlterConfigs topic literal orders'],
      ['DESCRIBE_CONFIGS', 'ALTER_CONFIGS'],
    ],
    ['implies nothing from Create', ['allow User:a Create topic literal orders'], ['CREATE']],
    [
      'implies nothing from a denial',
      [allowAll, 'deny User:a Read topic literal orders'],
      except('READ'),
    ],
    [
      'lets a broader denial win',
      [allowAll, 'deny User:* Describe topic prefixed o'],
      except('DESCRIBE'),
    ],
    ['matches a prefix that is the whole name', ['allow User:a All topic prefixed orders'], ALL],
    ['matches wildcards', ['allow User:* All topic literal *'], ALL],
    [
      'matches no other name',
      [
        'allow User:a All topic literal order',
        'allow User:a All topic prefixed orders-',
        'allow User:a All topic prefixed "*"',
      ],
      [],
    ],
    [
      'matches no other principal, type or host',
      [
        'allow User:A All topic literal orders',
        'allow User:a All group literal orders',
        `${allowAll} 127.0.0.1`,
      ],
      [],
    ],
    ['matches a host in any notation', [`${allowAll} 0::0001`], ALL],
    [
      'exempts super users from denials',
      ['deny User:a All topic literal *'],
      ALL,
      { superUsers: ['User:a'] },
    ],
    ['can open a resource without rules', ['allow User:b Read topic literal other'], ALL, open],
    ["closes it with anyone's rule", ['deny User:b Read topic prefixed ord'], [], open],
  ];
  for (const [title, rules, allowed, policy] of cases) {
    it(title, () => {
      const table = new AclTable(parseAcls(rules.join('\n')), {
        superUsers: [],
        allowIfNoAcl: false,
        ...policy,
      });
      const requester = { principal: 'User:a', clientHost: clientHost('::1') };
      expect(
        ALL.filter((operation) => table.allows(requester, operation, 'TOPIC', 'orders')),
      ).to.deep.equal(allowed);
    });
  }
});

describe('parseAcls()', () => {
  it('reads quotes, comments and Windows line ends', () => {
    const text =
      '# a " comment\r\n\r\n DENY\t"User:CN=a b,O=c" Read,ALTER_CONFIGS Group Literal a#b # why\r\n';
    expect(parseAcls(text)).to.deep.equal([
      {
        permission: 'DENY',
        principal: 'User:CN=a b,O=c',
        operations: ['READ', 'ALTER_CONFIGS'],
        resourceType: 'GROUP',
        patternType: 'LITERAL',
        name: 'a#b',
        host: '*',
      },
    ]);
  });

  it('rejects a rule that would not do what it appears to', () => {
    for (const [rule, message] of [
      ['deny alice Read group literal g', 'invalid principal'],
      ['deny User:a Write group literal g', 'invalid operation "Write"'],
      ['deny User:a Read group literal g-*', '"g-*" is not a pattern'],
      ['deny User:a Read group prefixed *', '"*" is not a pattern'],
      ['deny User:a Read group literal my group', 'invalid host'],
      ['deny User:a Read group g', 'found 5 fields'],
      ['deny User:a Read group literal "g', 'expected double quotes'],
      ['deny User:a Alter cluster literal prod', 'invalid cluster name'],
    ]) {
      expect(() => parseAcls(`\n${rule}`)).to.throw(`line 2: ${message}`);
    }
  });

  it('keeps any quoted name, and never skips a damaged rule', () => {
    const property = fc.property(
      fc.string({ minLength: 1 }),
      fc.integer({ min: 1, max: 40 }),
      (name, position) => {
        const rule = `deny User:a Read group literal "${name.replaceAll('"', '""')}"`;
        expect(parseAcls(rule)[0]?.name).to.equal(name);
        try {
          return parseAcls(rule.slice(0, position) + name + rule.slice(position)).length === 1;
        } catch (error) {
          return /^Error: line 1: .*(expected|not a pattern)/.test(String(error));
        }
      },
    );
    fc.assert(property, { numRuns: 500 });
  });
});
