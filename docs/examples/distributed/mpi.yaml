# Estimates pi with Open MPI on three nodes, and continues from its checkpoint after a restart.
# It needs the ReadWriteMany claim `checkpoints`, and the Debian packages openmpi-bin, libopenmpi-dev and gcc
# on the nodes. To use an image instead, set `image`. See docs/workloads/distributed-jobs.md.
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: pi}
spec:
  completions: 3
  distributed: {launcher: OpenMPI, onePerNode: true}
  template:
    spec:
      initContainers:
        - name: compile
          command: [mpicc, -o, /build/pi, /program/pi.c]
          volumeMounts:
            - {name: program, mountPath: /program}
            - {name: build, mountPath: /build}
      containers:
        - name: main
          command: [mpirun, /build/pi, /checkpoints/$(GANTRY_JOB_NAME).txt, "300"]
          # Ranks poll while they wait for each other. Remove this variable if each rank has a core of its own.
          env: [{name: OMPI_MCA_mpi_yield_when_idle, value: "1"}]
          # mpirun passes SIGUSR1 on to all ranks. On SIGTERM, it would kill them within seconds.
          lifecycle: {stopSignal: SIGUSR1}
          resources: {requests: {cpu: 200m, memory: 256Mi}}
          volumeMounts:
            - {name: build, mountPath: /build}
            - {name: checkpoints, mountPath: /checkpoints}
      volumes:
        - {name: program, configMap: {name: pi}}
        - {name: build, emptyDir: {}}
        - {name: checkpoints, persistentVolumeClaim: {claimName: checkpoints}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: pi}
data:
  pi.c: |
    #include <mpi.h>
    #include <signal.h>
    #include <stdio.h>
    #include <stdlib.h>
    #include <unistd.h>

    enum { DARTS = 10000 };
    static volatile sig_atomic_t stopping;
    static void stop(int signal) { stopping = 1; }

    static void save(const char *path, long step, long hits) {
      char draft[4096];
      snprintf(draft, sizeof draft, "%s.new", path);
      FILE *file = fopen(draft, "w");
      if (!file || fprintf(file, "%ld %ld\n", step, hits) < 0 || fclose(file) || rename(draft, path)) {
        perror(path);
        MPI_Abort(MPI_COMM_WORLD, 1);
      }
      printf("saved step %ld\n", step);
    }

    int main(int argc, char **argv) {
      int rank, size;
      long step = 0, hits = 0, steps = atol(argv[2]), sums[2] = {0, 0};
      char host[256];
      signal(SIGUSR1, stop);
      MPI_Init(&argc, &argv);
      MPI_Comm_rank(MPI_COMM_WORLD, &rank);
      MPI_Comm_size(MPI_COMM_WORLD, &size);
      setlinebuf(stdout);
      gethostname(host, sizeof host);
      FILE *file = fopen(argv[1], "r");
      if (file && fscanf(file, "%ld %ld", &step, &hits) != 2) MPI_Abort(MPI_COMM_WORLD, 1);
      printf("rank %d of %d starts at step %ld on %s\n", rank, size, step, host);
      while (step < steps && !sums[1]) {
        long own[2] = {0, stopping};
        srand48(step * size + rank);
        for (int dart = 0; dart < DARTS; dart++) {
          double x = drand48(), y = drand48();
          own[0] += x * x + y * y <= 1;
        }
        usleep(20000); /* stands for a larger computation */
        MPI_Allreduce(own, sums, 2, MPI_LONG, MPI_SUM, MPI_COMM_WORLD);
        hits += sums[0];
        step++;
        if (rank == 0 && (sums[1] || step % 25 == 0)) save(argv[1], step, hits);
      }
      if (rank == 0 && step < steps) printf("rank 0 stops at step %ld\n", step);
      if (rank == 0 && step == steps) printf("pi is about %.3f\n", 4.0 * hits / DARTS / size / step);
      MPI_Finalize();
    }
