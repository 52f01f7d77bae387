import { useResource } from '../../api/use-resource.ts';

/** Shows nothing outside the demo. The sandbox outlives its group, which expires when it is empty. */
export function SandboxLink() {
  if (useResource('sandbox', {}).data === undefined) return null;
  return (
    <p class="notice info row">
      <a href="#/sandbox">
        <strong>Open the sandbox</strong>
      </a>
      <span>Kill, freeze or drain a simulated process, and watch the state machines follow.</span>
    </p>
  );
}
