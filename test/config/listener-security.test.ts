import { expect } from 'chai';
import { resolveConfig } from '../../src/config/resolve.ts';

const PAIR = 'ssl.certificate.location=c ssl.key.location=k';
const SSL = `security.protocol=SSL ${PAIR}`;
const SASL = 'security.protocol=SASL_PLAINTEXT sasl.users.file=u';
const SASL_SSL = `security.protocol=SASL_SSL ${PAIR} sasl.users.file=u`;
const GATEWAY = 'upstream.bootstrap.servers=localhost:1';
const EXPOSED = 'host=0.0.0.0 advertised.host=h';
const TOKEN = 'admin.token=0123456789abcdef';
const READ_TOKEN = 'admin.read.token=fedcba9876543210';

function resolve(settings: string) {
  return resolveConfig({
    properties: { file: '/etc/hg/a.properties', text: settings.replaceAll(' ', '\n') },
  });
}

describe('listener security settings', () => {
  it('resolves paths against the properties file', () => {
    const { tls, sasl, acls } = resolve(`${SASL_SSL} acl.file=/a`).config.security;
    expect([tls?.keyFile, sasl?.usersFile, acls?.file]).to.deep.equal([
      '/etc/hg/k',
      '/etc/hg/u',
      '/a',
    ]);
  });

  it('rejects a protection that would not be in effect, and names the missing setting', () => {
    for (const [settings, message] of [
      ['security.protocol=SSL', 'needs ssl.certificate.location and ssl.key.location'],
      [PAIR, 'TLS is off'],
      [`${SSL} ssl.client.auth=required`, 'need ssl.ca.location'],
      ['ssl.client.auth=required', 'requests TLS client authentication'],
      [
        `${SSL} listeners=SSL://:1 listener.name.ssl.ssl.client.auth=required`,
        'requests TLS client authentication',
      ],
      ['security.protocol=SASL_PLAINTEXT', 'needs sasl.users.file'],
      ['sasl.users.file=u', 'SASL is off'],
      [`${SASL} sasl.enabled.mechanisms=OAUTHBEARER`, 'OAUTHBEARER is not supported'],
      [`${SASL} sasl.enabled.mechanisms=GSSAPI`, 'GSSAPI is not supported in standalone mode'],
      [`${SASL} sasl.enabled.mechanisms=AWS_MSK_IAM`, 'IAM is not supported in standalone mode'],
      [`${SASL} ${GATEWAY}`, 'the cluster verifies credentials'],
      [`acl.file=a ${GATEWAY}`, "the cluster's ACLs apply"],
      ['acl.file=a super.users=User:a,User:b', 'semicolons'],
      ['acl.file=a ssl.principal.mapping.rules=RULE:x', 'principal mapping'],
      [`${SASL} authorizer.class.name=x`, 'Set acl.file'],
      [`${SSL} listeners=SASL_SSL://:1`, 'requests SASL'],
      [`${SASL} listeners=SASL_SSL://:1`, 'requests TLS'],
      ['ssl.keystore.location=x', 'with ssl.certificate.location'],
      ['admin.ssl.key.location=k', 'needs admin.ssl.certificate.location'],
      ['admin.ssl.certificate.location=c', 'needs admin.ssl.key.location'],
      ['admin.token=short', 'at least 16'],
      [`${TOKEN}é`, 'ASCII'],
      [READ_TOKEN, 'requires no token unless admin.token is set'],
      [`${TOKEN} admin.read.token=short`, 'at least 16'],
      [`${TOKEN} ${READ_TOKEN}é`, 'ASCII'],
      [`${TOKEN} admin.read.token=0123456789abcdef`, 'must differ'],
      [`${TOKEN} ${READ_TOKEN} admin.previous.token=fedcba9876543210`, 'must differ'],
    ] as const) {
      expect(() => resolve(settings), settings).to.throw(message);
    }
  });

  it('enables GSSAPI only in a gateway that lists it in its own setting', () => {
    const gateway = `${GATEWAY} security.protocol=SASL_PLAINTEXT upstream.security.protocol=SASL_PLAINTEXT upstream.sasl.mechanism=PLAIN upstream.sasl.username=u upstream.sasl.password=p`;
    const mechanisms = (settings: string) => resolve(settings).config.security.sasl?.mechanisms;
    const defaults = ['PLAIN', 'SCRAM-SHA-256', 'SCRAM-SHA-512', 'OAUTHBEARER', 'AWS_MSK_IAM'];
    expect([
      mechanisms(gateway),
      mechanisms(`${gateway} listener.name.client.sasl.enabled.mechanisms=GSSAPI`),
      mechanisms(`${GATEWAY} listeners=PLAINTEXT://:1 sasl.enabled.mechanisms=GSSAPI`),
      mechanisms(`${gateway} sasl.enabled.mechanisms=GSSAPI,PLAIN`),
    ]).to.deep.equal([defaults, defaults, undefined, ['GSSAPI', 'PLAIN']]);
  });

  it('warns about exposed ports and about settings without an effect', () => {
    for (const [settings, warning] of [
      [`${EXPOSED} ${SASL_SSL}`, /^$/],
      [`${EXPOSED} ${SSL} ssl.ca.location=a ssl.client.auth=required`, /^$/],
      [
        `${EXPOSED} ${SSL} ssl.ca.location=a ssl.client.auth=requested`,
        /^host .* not authenticated/,
      ],
      [`${EXPOSED} ${SASL}`, /^host .* not encrypted/],
      ['admin.host=::', /^admin.host .* neither/],
      [`admin.host=:: ${TOKEN}`, /^admin.host .* not encrypted/],
      [`admin.host=:: ${TOKEN} admin.ssl.key.location=k admin.ssl.certificate.location=c`, /^$/],
      ['metrics.host=::', /^$/],
      ['metrics.host=:: metrics.port=1', /^metrics.host .* neither/],
      ['ssl.client.auth= sasl.enabled.mechanisms=', /^$/],
      ['super.users=User:a', /^super.users has no effect without acl.file/],
      ['listeners=PLAINTEXT://:1 ssl.client.auth=required', /ssl.client.auth has no effect/],
      [
        `${SASL_SSL} acl.file=a listeners=SASL_SSL://:1 authorizer.class.name=x ssl.truststore.location=t`,
        /^Ignoring .*use ssl.ca.location/,
      ],
    ] as const) {
      expect(resolve(settings).warnings.join('\n'), settings).to.match(warning);
    }
  });
});
