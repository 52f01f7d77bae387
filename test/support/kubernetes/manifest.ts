import { parseAllDocuments } from 'yaml';

type Labels = Readonly<Record<string, string>>;
type Metadata = { readonly name: string; readonly labels: Labels; readonly annotations?: Labels };
type Selecting = { readonly selector: { readonly matchLabels: Labels } };

export type Container = {
  readonly image: string;
  readonly args?: readonly string[];
  readonly ports: readonly { readonly name: string; readonly containerPort: number }[];
  readonly env: readonly {
    readonly name: string;
    readonly value?: string;
    readonly valueFrom?: {
      readonly fieldRef?: { readonly fieldPath: string };
      readonly secretKeyRef?: { readonly name: string; readonly key: string };
    };
  }[];
  readonly startupProbe?: {
    readonly httpGet?: object;
    readonly initialDelaySeconds?: number;
    readonly periodSeconds?: number;
  };
  readonly volumeMounts?: readonly { readonly mountPath: string }[];
};

type SecretProjection = {
  readonly name: string;
  readonly items: readonly { readonly key: string; readonly path: string }[];
};

type PodSpec = {
  readonly terminationGracePeriodSeconds: number;
  readonly containers: readonly [Container];
  readonly volumes?: readonly {
    readonly projected?: {
      readonly defaultMode?: number;
      readonly sources: readonly { readonly secret: SecretProjection }[];
    };
  }[];
};

/** The fields that tests read, by the kind of object. */
type Specs = {
  readonly Deployment: Selecting & {
    readonly replicas: number;
    readonly minReadySeconds?: number;
    readonly template: { readonly metadata: Metadata; readonly spec: PodSpec };
  };
  readonly Service: {
    readonly selector: Labels;
    readonly ports: readonly { readonly name: string; readonly port: number }[];
  };
  readonly PodDisruptionBudget: Selecting & { readonly unhealthyPodEvictionPolicy?: string };
  readonly PodMonitor: Selecting & {
    readonly jobLabel: string;
    readonly podMetricsEndpoints: readonly {
      readonly port: string;
      readonly scheme?: string;
      readonly tlsConfig?: {
        readonly ca: { readonly secret: { readonly name: string; readonly key: string } };
        readonly serverName: string;
      };
      readonly authorization?: {
        readonly type: string;
        readonly credentials: { readonly name: string; readonly key: string };
      };
    }[];
  };
};

type ObjectOf<Kind extends keyof Specs> = {
  readonly kind: Kind;
  readonly metadata: Metadata;
  readonly spec: Specs[Kind];
};

export type Manifest = readonly { [Kind in keyof Specs]: ObjectOf<Kind> }[keyof Specs][];

export function parseManifest(text: string): Manifest {
  return parseAllDocuments(text).flatMap((document) => {
    if (document.errors.length > 0) throw document.errors[0];
    return document.toJS() ?? [];
  });
}

export function findObject<Kind extends keyof Specs>(
  manifest: Manifest,
  kind: Kind,
  name = 'headgate',
): ObjectOf<Kind> {
  const found = manifest.find((object) => object.kind === kind && object.metadata.name === name);
  if (found === undefined) throw new Error(`The manifest has no ${kind} ${name}`);
  return found as ObjectOf<Kind>;
}

export function containerOf(manifest: Manifest): Container {
  return findObject(manifest, 'Deployment').spec.template.spec.containers[0];
}
