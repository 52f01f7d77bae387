// Loaded into a server with --import. Each SIGUSR2 advances both of its clocks by ten minutes.

let shiftMs = 0;
const [wallMs, monotonicMs] = [Date.now, performance.now.bind(performance)];
Date.now = () => wallMs() + shiftMs;
performance.now = () => monotonicMs() + shiftMs;
process.on('SIGUSR2', () => {
  shiftMs += 600_000;
});
