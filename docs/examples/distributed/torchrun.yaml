# Trains a small model with torchrun on three nodes, and continues from its checkpoint after a restart.
# It needs the ReadWriteMany claim `checkpoints`, and PyTorch in /opt/pytorch on the nodes. To use an image
# instead, set `image` and remove PATH. See docs/workloads/distributed-jobs.md.
apiVersion: gantry.dev/v1
kind: Job
metadata: {name: train}
spec:
  completions: 3
  distributed: {onePerNode: true}
  template:
    spec:
      terminationGracePeriodSeconds: 120
      containers:
        - name: main
          command: [torchrun, /program/train.py]
          env:
            - {name: PATH, value: "/opt/pytorch/bin:/usr/bin:/bin"}
            - {name: STEPS, value: "600"}
          resources: {requests: {cpu: 200m, memory: 512Mi}}
          volumeMounts:
            - {name: program, mountPath: /program}
            - {name: checkpoints, mountPath: /checkpoints}
      volumes:
        - {name: program, configMap: {name: train}}
        - {name: checkpoints, persistentVolumeClaim: {claimName: checkpoints}}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: train}
data:
  train.py: |
    import os, signal, time
    import torch
    import torch.distributed as dist

    stopping = False
    def stop(*_):
        global stopping
        stopping = True
    signal.signal(signal.SIGTERM, stop)

    dist.init_process_group("gloo")
    rank = dist.get_rank()
    path = f"/checkpoints/{os.environ['GANTRY_JOB_NAME']}.pt"
    model, step = torch.nn.Linear(4, 1), 0
    if os.path.exists(path):
        checkpoint = torch.load(path)
        model.load_state_dict(checkpoint["model"])
        step = checkpoint["step"]
    print(f"rank {rank} of {dist.get_world_size()} starts at step {step}", flush=True)

    def save():
        if rank == 0:
            torch.save({"model": model.state_dict(), "step": step}, path + ".new")
            os.replace(path + ".new", path)
            print(f"saved step {step}", flush=True)
        dist.barrier()

    parallel = torch.nn.parallel.DistributedDataParallel(model)
    optimizer = torch.optim.SGD(parallel.parameters(), lr=0.05)
    while step < int(os.environ["STEPS"]):
        inputs = torch.randn(32, 4)
        loss = torch.nn.functional.mse_loss(parallel(inputs), inputs.sum(1, keepdim=True))
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
        step += 1
        time.sleep(0.02)  # stands for a larger model
        # The signal does not reach all ranks in the same step, so they agree on when to stop.
        must_stop = torch.tensor(int(stopping))
        dist.all_reduce(must_stop)
        if must_stop or step % 50 == 0:
            save()
        if must_stop:
            print(f"rank {rank} stops at step {step}", flush=True)
            break
    else:
        print(f"rank {rank} finished step {step}", flush=True)
    dist.destroy_process_group()
