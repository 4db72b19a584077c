# Training on several machines, weights and optimizer states in shards: on each machine
#   accelerate launch --config_file examples/farm/fsdp.yaml --machine_rank RANK --main_process_ip FIRST \
#     -m osediff_video train RECIPE
# and for a trial in two processes of a CPU: --num_machines 1 --num_processes 2, and a recipe with loop.device = "cpu"
compute_environment: LOCAL_MACHINE
distributed_type: FSDP
num_machines: 2
num_processes: 8
machine_rank: 0
main_process_port: 29500
rdzv_backend: static
same_network: true
mixed_precision: "no"  # the recipe says it (loop.precision)
fsdp_config:
  fsdp_version: 2
  fsdp_reshard_after_forward: false  # the model's parts are called by themselves, not through one forward
  fsdp_auto_wrap_policy: NO_WRAP
  fsdp_state_dict_type: SHARDED_STATE_DICT  # of Accelerate's own files; a checkpoint of ours is one whole file
