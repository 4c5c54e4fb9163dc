# Runs one training job on a Ray cluster on Kubernetes. Needs KubeRay 1.6 or newer; see docs/scaling.md.
#
#   kubectl apply -f scripts/cluster/kuberay.yaml
#   kubectl logs -f -l job-name=muzero
#
# Use an image with this package, its extra `cluster` and the Ray version below, and a ReadWriteMany
# volume claim.
apiVersion: ray.io/v1
kind: RayJob
metadata:
  name: muzero
spec:
  entrypoint: >-
    muzero-train experiment=connect_four_latent runtime=ray runtime.address=auto runtime.max_workers=960 hydra.run.dir=/runs/connect_four
  shutdownAfterJobFinishes: true
  ttlSecondsAfterFinished: 600
  # A failed driver is not restarted automatically. Resume it with
  # `muzero-train resume=/runs/connect_four runtime.address=auto`.
  backoffLimit: 0
  rayClusterSpec:
    rayVersion: "2.61.0"
    # The operator creates a Secret with a random token and passes it to all Ray containers and to the job's submitter.
    authOptions:
      mode: token
    enableInTreeAutoscaling: true
    autoscalerOptions:
      upscalingMode: Default
      idleTimeoutSeconds: 120
    # Learner, replay shards and supervisor run here.
    headGroupSpec:
      serviceType: ClusterIP
      rayStartParams:
        disable-usage-stats: "true"
      template:
        spec:
          containers:
            - name: ray-head
              image: registry.example.com/muzero:latest
              # Even without usage statistics, a head asks cloud metadata addresses for its provider unless this
              # file exists, and reports its start to Ray's server unless the URL is invalid. KubeRay runs the
              # command before it starts Ray.
              command: ["touch ~/ray_bootstrap_config.yaml"]
              env: &environment
                - name: RAY_USAGE_STATS_REPORT_URL
                  value: "off"
                - name: OMP_NUM_THREADS
                  value: "1"
              ports:
                - containerPort: 6379
                  name: gcs
                - containerPort: 8265
                  name: dashboard
                - containerPort: 10001
                  name: client
              resources:
                limits:
                  cpu: "8"
                  memory: 32Gi
                requests:
                  cpu: "8"
                  memory: 32Gi
              volumeMounts: &mounts
                - name: runs
                  mountPath: /runs
                - name: shared-memory
                  mountPath: /dev/shm
          volumes: &volumes
            - name: runs
              persistentVolumeClaim:
                claimName: muzero-runs
            # For Ray's object store, which would otherwise write to disk.
            - name: shared-memory
              emptyDir:
                medium: Memory
                sizeLimit: 8Gi
    # Search workers.
    workerGroupSpecs:
      - groupName: search
        replicas: 2
        minReplicas: 1
        maxReplicas: 30
        rayStartParams: {}
        template:
          spec:
            containers:
              - name: ray-worker
                image: registry.example.com/muzero:latest
                env: *environment
                resources:
                  limits:
                    cpu: "32"
                    memory: 64Gi
                  requests:
                    cpu: "32"
                    memory: 64Gi
                volumeMounts: *mounts
            volumes: *volumes
